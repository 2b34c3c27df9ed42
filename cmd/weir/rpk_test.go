package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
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
				environ = startRedpanda(t, nil, ports[4+i], fmt.Sprint("--node-id=", i), "--rpc-addr", address(i), "--kafka-addr", "in://"+address(2+i),
					"--seeds="+strings.NewReplacer("FIRST", address(0), "SECOND", address(1)).Replace(seeds[i]))
			}
			testwait.Condition(t, "both nodes are healthy", func() bool {
				out := rpkOutput(environ, "cluster health")
				return strings.Contains(out, "Healthy: true") && strings.Contains(out, "All nodes: [0 1]")
			})
			for _, x := range [][2]string{
				{"topic create a -r 2", "OK"},
				{"topic produce a", "at offset 0"},
				{"topic consume a -g g -n 1", `"tea"`},
				{"cluster config set auto_create_topics_enabled true --api-urls " + address(5), "Successfully"},
			} {
				if out := rpkOutput(environ, x[0]); !strings.Contains(out, x[1]) {
					t.Fatalf("%s: no %q in\n%s", x[0], x[1], out)
				}
			}
		})
	}
}

// The variables of Kafka's images create users for the listeners of --kafka-addr.
func TestRedpandaWithUsers(t *testing.T) {
	t.Parallel()
	open := testport.FreeAddress(t)
	environ := startRedpanda(t, []string{"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:SASL_PLAINTEXT", "KAFKA_CLIENT_USERS=ann",
		"KAFKA_CLIENT_PASSWORDS=secret", "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN"}, 0, "--kafka-addr", "in://"+testport.FreeAddress(t)+",open://"+open)
	for args, want := range map[string]string{
		"cluster health -e":                         "Healthy: true",
		"topic create a -X user=ann -X pass=secret": "OK",
		"topic list --user ann --password wrong":    "SASL_AUTHENTICATION_FAILED",
	} {
		if out := rpkOutput(environ, args); !strings.Contains(out, want) {
			t.Errorf("%s: no %q in\n%s", args, want, out)
		}
	}
	if _, out, errs := output(nil, "kafka-configs", "--bootstrap-server", open, "--describe", "--entity-type", "users"); !strings.Contains(out, "'ann' are SCRAM") {
		t.Errorf("the user has no stored credentials:\n%s%s", out, errs)
	}
}

// startRedpanda starts a node as the image does, and returns the environment of its container.
func startRedpanda(t *testing.T, environ []string, adminPort int, flags ...string) []string {
	dir := t.TempDir()
	environ = append(environ, "WEIR_CONTAINER=true", "TMPDIR="+dir, "KAFKA_LOG_DIRS="+t.TempDir(), "WEIR_FSYNC_ENABLE=false",
		"WEIR_HTTP_LISTENERS=", "WEIR_REST_LISTENERS=", "WEIR_SCHEMA_REGISTRY_LISTENERS=", "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1")
	node := command(t)
	node.Args = append([]string{"weir", "rpk", "redpanda", "start",
		"--set", fmt.Sprintf("redpanda.admin={address: 127.0.0.1, port: %d}", adminPort)}, flags...)
	node.Env, node.Stderr = append(node.Env, environ...), t.Output()
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	testwait.Condition(t, "the node has saved its address", func() bool {
		text, _ := os.ReadFile(filepath.Join(dir, "weir-rpk.json"))
		return len(text) > 0
	})
	return environ
}

func rpkOutput(environ []string, args string) string {
	var out strings.Builder
	runRPK(strings.Fields(args), process{in: strings.NewReader("tea\n"), out: &out, err: &out, environ: environ})
	return out.String()
}
