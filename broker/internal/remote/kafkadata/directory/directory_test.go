package directory

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"weir/protocol"
	"weir/wal/vfs"
)

// write creates files below a new directory. A name that ends in a slash is a folder.
func write(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if err == nil && name[len(name)-1] == '/' {
			err = os.MkdirAll(path, 0o755)
		} else if err == nil {
			err = os.WriteFile(path, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestRead(t *testing.T) {
	id, err := protocol.ParseUUID("0Z0gnp0zDFAOBBfDS2t9DQ")
	if err != nil {
		t.Fatal(err)
	}
	dir := write(t, map[string]string{
		"meta.properties": "#\n#Wed Dec 23 14:22:29 UTC 2026\nnode.id=4\ndirectory.id=" + id.String() +
			"\nversion=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n",
		".kafka_cleanshutdown":        `{"version":0,"brokerEpoch":38}`,
		"log-start-offset-checkpoint": "0\n1\norders-2 2 25\n",
		"orders-2-10/":                "",
		"orders-2-2/":                 "",
		"orders-2-0/":                 "",
		"orders-2-0.c1f689b12f3b4b7fbb61e11dd036272b-delete/": "",
		"orders-2-1.c1f689b12f3b4b7fbb61e11dd036272b-future/": "",
		"__cluster_metadata-0/":                               "",
		"__cluster_metadata-9/weir/":                          "",
	})
	d, err := Read(vfs.OS, dir)
	if err != nil {
		t.Fatal(err)
	}
	want := &Directory{
		Path:           dir,
		Owner:          Owner{ClusterID: "MkU3OEVBNTcwNTJENDM2Qg", NodeID: 4, DirectoryID: id},
		Partitions:     []Partition{{"orders-2", 0}, {"orders-2", 2}, {"orders-2", 10}},
		HasMetadata:    true,
		CleanlyStopped: true,
	}
	if !reflect.DeepEqual(d, want) {
		t.Errorf("%+v, want %+v", d, want)
	}
	starts, err := d.ReadOffsets(vfs.OS, LogStarts)
	if err != nil || len(starts) != 1 || starts[Partition{"orders-2", 2}] != 25 {
		t.Errorf("log starts %v, error %v", starts, err)
	}
	if none, err := d.ReadOffsets(vfs.OS, Compacted); err != nil || len(none) != 0 {
		t.Errorf("a missing file: %v, error %v", none, err)
	}
}

// Kafka 0.10 wrote neither a cluster id nor topic ids.
func TestReadZooKeeper(t *testing.T) {
	dir := write(t, map[string]string{
		"meta.properties":             "broker.id=1\nversion=0\n",
		"orders-0/":                   "",
		"prices-0/partition.metadata": "version: 0\ntopic_id: 0Z0gnp0zDFAOBBfDS2t9DQ",
	})
	d, err := Read(vfs.OS, dir)
	if err != nil || d.Owner != (Owner{NodeID: 1, ZooKeeper: true}) || d.HasMetadata || d.CleanlyStopped {
		t.Fatalf("%+v, error %v", d, err)
	}
	for folder, want := range map[string]string{
		"orders-0": protocol.UUID{}.String(), "prices-0": "0Z0gnp0zDFAOBBfDS2t9DQ",
	} {
		if id, err := TopicID(vfs.OS, filepath.Join(dir, folder)); err != nil || id.String() != want {
			t.Errorf("%s: topic id %s, error %v", folder, id, err)
		}
	}
}

func TestReadOther(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"empty":     {},
		"formatted": {"meta.properties": "version=1\nnode.id=1\n", "bootstrap.checkpoint": "x"},
		"only Weir": {"meta.properties": "version=1\nnode.id=1\n", "__cluster_metadata-9/weir/": ""},
		"Weir's own logs": {
			"meta.properties": "version=1\nnode.id=1\n", "orders-0.0Z0gnp0zDFAOBBfDS2t9DQ/": "",
		},
	} {
		if d, err := Read(vfs.OS, write(t, files)); d != nil || err != nil {
			t.Errorf("%s: %+v, error %v", name, d, err)
		}
	}
	if d, err := Read(vfs.OS, filepath.Join(t.TempDir(), "missing")); d != nil || err != nil {
		t.Errorf("missing: %+v, error %v", d, err)
	}
	for _, text := range []string{"version=2\nnode.id=1\n", "version=1\n", "version=1\nnode.id=1\ndirectory.id=x\n"} {
		dir := write(t, map[string]string{"meta.properties": text, "a-0/": ""})
		if _, err := Read(vfs.OS, dir); err == nil {
			t.Errorf("no error for %q", text)
		}
	}
}

// A Kafka that is killed in its first minute leaves empty files.
func TestEmptyOffsets(t *testing.T) {
	d := Directory{Path: write(t, map[string]string{Flushed: ""})}
	if got, err := d.ReadOffsets(vfs.OS, Flushed); err != nil || len(got) > 0 {
		t.Errorf("%v, error %v", got, err)
	}
}

func TestBadOffsets(t *testing.T) {
	for _, text := range []string{"0", "1\n0\n", "0\n2\na 0 1\n", "0\n1\na 0\n", "0\n1\na x 1\n", "0\n1\na 0 x\n"} {
		d := Directory{Path: write(t, map[string]string{LogStarts: text})}
		if got, err := d.ReadOffsets(vfs.OS, LogStarts); err == nil {
			t.Errorf("%q: %v, want an error", text, got)
		}
	}
}

func TestPlaceOurs(t *testing.T) {
	a, b, c := t.TempDir(), t.TempDir(), t.TempDir()
	if err := os.MkdirAll(filepath.Join(b, "__cluster_metadata-9", "weir"), 0o755); err != nil {
		t.Fatal(err)
	}
	got := PlaceOurs(vfs.OS, []string{a, b, c})
	want := []string{
		filepath.Join(a, "__cluster_metadata-10", "weir"),
		filepath.Join(b, "__cluster_metadata-9", "weir"),
		filepath.Join(c, "__cluster_metadata-11", "weir"),
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if FindOurs(vfs.OS, b) != want[1] || FindOurs(vfs.OS, a) != "" {
		t.Error("FindOurs finds something else")
	}
}
