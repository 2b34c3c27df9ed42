package compat

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// keepCutTails keeps set-aside segments from expiring as the test data ages.
const keepCutTails = "log.cut.tail.retention.ms=-1"

// An earlier commit has discarded a damaged record in one topic, and its scrub has found one in another.
// The broker neither skips that damage nor loses the records around it.
func TestKeptDamage(t *testing.T) {
	forKeptStateSince(t, "f1b4504", makeKeptDamage, func(t *testing.T, commit string) {
		dir := t.TempDir()
		unpack(t, keptFile(commit, "-damage.tar.gz"), dir)
		const setAside = "data/discarded-0.*/cut-*/*.damaged"
		_, original := onlyFile(t, dir, setAside)

		b := startKept(t, dir, keepCutTails)
		m := &maker{t, WaitContext(t), b.Addr}
		reader := m.client(kgo.KeepRetryableFetchErrors(),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"damaged": {0: kgo.NewOffset().At(4)}}))
		defer reader.Close()
		if fetches := reader.PollFetches(m.ctx); !errors.Is(fetches.Err(), kerr.CorruptMessage) {
			t.Errorf("a read of the damaged offset returned %d records and %v, want CORRUPT_MESSAGE", fetches.NumRecords(), fetches.Err())
		}
		m.weir(1, "cluster", "scrub", "--bootstrap-server", b.Addr)
		b.Stop(t)
		out := m.weir(1, "check", b.DataDir())
		if !strings.Contains(out, "topic damaged, partition 0: offsets 4 to 4") || strings.Contains(out, "topic discarded, partition 0: offset") {
			t.Errorf("weir check must report only offset 4 of the topic damaged:\n%s", out)
		}

		m.weir(0, "check", "--give-up-damaged", b.DataDir())
		b.Restart(t)
		compareKept(t, describe(t, b.Addr), commit, "-damage.txt")
		if _, now := onlyFile(t, dir, setAside); !bytes.Equal(now, original) {
			t.Error("the segment that was set aside has changed")
		}
	})
}

func makeKeptDamage(t *testing.T, commit string) {
	dir := t.TempDir()
	b := startKept(t, dir, keepCutTails)
	m := &maker{t, WaitContext(t), b.Addr}
	client := m.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	for _, topic := range []string{"damaged", "discarded"} {
		m.create(kadm.NewClient(client), topic, 1, "retention.ms=-1")
		m.produce(client, topic, 0, 9) // a batch for each record
	}
	b.Stop(t)
	corrupt := func(topic string) {
		path, data := onlyFile(t, dir, "data/"+topic+"-0.*/wal/*")
		m.must(os.WriteFile(path, bytes.Replace(data, []byte("value 4"), []byte("VALUE 4"), 1), 0o600))
	}
	corrupt("discarded")
	m.weir(0, "check", "--give-up-damaged", b.DataDir())
	corrupt("damaged")
	b.Restart(t)
	m.weir(1, "cluster", "scrub", "--bootstrap-server", b.Addr)
	b.Stop(t)
	pack(t, keptFile(commit, "-damage.tar.gz"), dir, "data")
}

// onlyFile returns the one file below dir that matches a pattern.
func onlyFile(t *testing.T, dir, pattern string) (path string, data []byte) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	if len(paths) != 1 {
		t.Fatalf("%s matches %q, want one file: %v", pattern, paths, err)
	}
	if data, err = os.ReadFile(paths[0]); err != nil {
		t.Fatal(err)
	}
	return paths[0], data
}
