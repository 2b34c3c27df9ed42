package kafkadatatest

import (
	"archive/tar"
	"bytes"
	_ "embed" // for the samples
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"weir/protocol/record"
)

// The names of the samples. Stopped brokers were stopped, and killed ones ended with SIGKILL while
// clients wrote.
const (
	Kafka44Stopped          = "kafka-4.4.0-stopped"
	Kafka44Killed           = "kafka-4.4.0-killed"
	Kafka44ThreeKilled      = "kafka-4.4.0-three-killed"
	Kafka39Stopped          = "kafka-3.9.1-stopped"
	Kafka39Killed           = "kafka-3.9.1-killed"
	Kafka39ZooKeeperStopped = "kafka-3.9.1-zookeeper-stopped"
	Kafka39ZooKeeperKilled  = "kafka-3.9.1-zookeeper-killed"
	Kafka28Stopped          = "kafka-2.8.2-zookeeper-stopped"
	Kafka28Killed           = "kafka-2.8.2-zookeeper-killed"
	Kafka010Stopped         = "kafka-0.10.2.2-zookeeper-stopped"
	Kafka010Killed          = "kafka-0.10.2.2-zookeeper-killed"
)

// All are the names of all samples.
var All = []string{
	Kafka44Stopped, Kafka44Killed, Kafka44ThreeKilled, Kafka39Stopped, Kafka39Killed,
	Kafka39ZooKeeperStopped, Kafka39ZooKeeperKilled, Kafka28Stopped, Kafka28Killed,
	Kafka010Stopped, Kafka010Killed,
}

//go:embed testdata/samples.tar.zst
var packed []byte

// entry is a file or a folder of the archive.
type entry struct {
	name     string
	isFolder bool
	data     []byte
}

// readArchive returns the entries of the archive. A folder comes before its files.
var readArchive = sync.OnceValues(func() ([]entry, error) {
	d, err := record.Zstd.Reader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	defer d.Close()
	var all []entry
	for r := tar.NewReader(d); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		data, err := io.ReadAll(r)
		if err != nil {
			return nil, err
		}
		all = append(all, entry{h.Name, h.Typeflag == tar.TypeDir, data})
	}
})

// Unpack writes a sample into a new folder of the test, and returns the folder. It has data
// (Kafka's log.dirs; data1 to data3 in the sample of three nodes), zookeeper (the dataDir of
// ZooKeeper, if there was one) and server.properties.
func Unpack(t testing.TB, name string) string {
	t.Helper()
	dir := t.TempDir()
	found := false
	for _, e := range entries(t) {
		rest, ok := strings.CutPrefix(e.name, name+"/")
		if !ok {
			continue
		}
		found = true
		to := filepath.Join(dir, filepath.FromSlash(rest))
		var err error
		if e.isFolder {
			err = os.MkdirAll(to, 0o755)
		} else {
			err = os.WriteFile(to, e.data, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !found {
		t.Fatalf("there is no sample %q", name)
	}
	return dir
}

func entries(t testing.TB) []entry {
	t.Helper()
	all, err := readArchive()
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// readFile returns a file from the top of the archive.
func readFile(t testing.TB, name string) []byte {
	t.Helper()
	for _, e := range entries(t) {
		if e.name == name {
			return e.data
		}
	}
	t.Fatalf("there is no file %q", name)
	return nil
}
