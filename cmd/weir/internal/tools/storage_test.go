package tools

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// A broker founds the cluster that kafka-storage has prepared: with its id, its feature levels and
// its users.
func TestFormattedCluster(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "server.properties")
	if err := os.WriteFile(file, []byte("node.id=7\nlog.dirs="+filepath.Join(dir, "data")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out, errs buffer
	args := []string{"format", "--config", file, "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg", "--feature",
		"transaction.version=1",
		"--add-scram", "SCRAM-SHA-256=[name=alice,iterations=8192,password=alice-secret]"}
	if code := runStorage(t.Context(), args, Streams{Out: &out, Err: &errs}); code != 0 {
		t.Fatalf("exit code %d: %s%s", code, out.String(), errs.String())
	}
	if strings.Contains(out.String(), "storedKey") {
		t.Errorf("the output has a secret: %s", out.String())
	}
	for _, start := range []string{"first", "second"} {
		b := brokertest.Start(t, brokertest.Set("node.id", "7"), brokertest.Set("log.dirs", filepath.Join(dir, "data")))
		if b.ClusterID() != "MkU3OEVBNTcwNTJENDM2Qg" {
			t.Errorf("%s start: the cluster has the id %s", start, b.ClusterID())
		}
		c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
		if err != nil {
			t.Fatal(err)
		}
		admin := kadm.NewClient(c)
		users, err := admin.DescribeUserSCRAMs(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if u := users["alice"]; len(users) != 1 || len(u.CredInfos) != 1 || u.CredInfos[0].Iterations != 8192 {
			t.Errorf("%s start: the users are %+v", start, users)
		}
		out.Reset()
		runFeatures(t.Context(), []string{"--bootstrap-server", b.Addr(), "describe"}, Streams{Out: &out, Err: &errs})
		if !strings.Contains(out.String(),
			"Feature: transaction.version                       SupportedMinVersion: 0                "+
				"SupportedMaxVersion: 2                FinalizedVersionLevel: 1 ") {
			t.Errorf("%s start: the features are\n%s%s", start, out.String(), errs.String())
		}
		c.Close()
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
