package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"weir/internal/testport"
	"weir/internal/testwait"
)

// Nodes form one cluster over their RPC addresses, and rpk finds the broker of its container.
func TestRedpandaSeeds(t *testing.T) {
	t.Parallel()
	for name, seeds := range map[string][2]string{
		"first without seeds": {"", "FIRST"},
		"same list":           {"FIRST,SECOND", "FIRST,SECOND"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ports := testport.Free(t, 6)
			address := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
			var environ []string
			for _, i := range []int{1, 0} {
				dir := t.TempDir()
				environ = []string{"WEIR_CONTAINER=true", "TMPDIR=" + dir, "KAFKA_LOG_DIRS=" + t.TempDir(), "WEIR_FSYNC_ENABLE=false",
					"WEIR_HTTP_LISTENERS=", "WEIR_REST_LISTENERS=", "WEIR_SCHEMA_REGISTRY_LISTENERS=", "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1"}
				node := command(t)
				node.Args = []string{"weir", "rpk", "redpanda", "start", fmt.Sprint("--node-id=", i), "--rpc-addr", address(i),
					"--kafka-addr", "in://" + address(2+i), "--set", fmt.Sprintf("redpanda.admin={address: 127.0.0.1, port: %d}", ports[4+i]),
					"--seeds=" + strings.NewReplacer("FIRST", address(0), "SECOND", address(1)).Replace(seeds[i])}
				node.Env, node.Stderr = append(node.Env, environ...), t.Output()
				if err := node.Start(); err != nil {
					t.Fatal(err)
				}
				testwait.Condition(t, "the node has saved its address", func() bool {
					files, _ := os.ReadDir(dir)
					if len(files) == 0 {
						return false
					}
					info, err := files[0].Info()
					return err == nil && info.Size() > 0
				})
			}
			rpk := func(args string) string {
				var out strings.Builder
				runRPK(strings.Fields(args), process{in: strings.NewReader("tea\n"), out: &out, err: &out, environ: environ})
				return out.String()
			}
			testwait.Condition(t, "both nodes are healthy", func() bool {
				out := rpk("cluster health")
				return strings.Contains(out, "Healthy: true") && strings.Contains(out, "All nodes: [0 1]")
			})
			for _, x := range [][2]string{
				{"topic create a -r 2", "OK"},
				{"topic produce a", "at offset 0"},
				{"topic consume a -g g -n 1", `"tea"`},
				{"cluster config set auto_create_topics_enabled true --api-urls " + address(5), "Successfully"},
			} {
				if out := rpk(x[0]); !strings.Contains(out, x[1]) {
					t.Fatalf("%s: no %q in\n%s", x[0], x[1], out)
				}
			}
		})
	}
}
