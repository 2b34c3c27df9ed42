package tools

import (
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

func TestMetadataShell(t *testing.T) {
	dir, empty := t.TempDir(), t.TempDir()
	first := brokertest.Start(t, brokertest.Set("node.id", "7"), brokertest.Set("log.dirs", dir))
	const segment = "__cluster_metadata-0/00000000000000000000.log"
	check := func(file, command, want, wantErr string) {
		t.Helper()
		var out, errs buffer
		code := runMetadataShell(t.Context(), append([]string{"--snapshot", file}, strings.Fields(command)...), Streams{Out: &out, Err: &errs})
		if out.String() != want || !strings.Contains(errs.String(), wantErr) || (code == 0) != (wantErr == "") {
			t.Errorf("%s %s: exit code %d, output %q, errors %q", file, command, code, out.String(), errs.String())
		}
	}
	check(filepath.Join(dir, segment), "ls /brokers", "7\n", "")
	check(filepath.Join(dir, segment), "ls /topics", "", "supports only")
	check(filepath.Join(dir, segment), "", "", "supports only")
	check(filepath.Join(dir, "__cluster_metadata-0", "0-0.checkpoint"), "ls /brokers", "", "no snapshots")
	check(filepath.Join(empty, segment), "ls /brokers", "", "no metadata")

	brokertest.Start(t, brokertest.Set("node.id", "10"), brokertest.Set("cluster.join", first.Addr()))
	t.Setenv("WEIR_CONTAINER", "true")
	t.Setenv("KAFKA_LOG_DIRS", dir)
	t.Setenv("KAFKA_CFG_ADVERTISED_LISTENERS", "PLAINTEXT://0.0.0.0:9092") // invalid until a start script has replaced it
	check(filepath.Join(empty, segment), "ls /image/cluster/brokers", "10\n7\n", "")
}
