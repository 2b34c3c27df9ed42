package compat

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Each round of makeKeptIndexes writes 70 entries, so the second segment begins with entry 71.
const (
	sealedIndex = "data/indexed-0.*/*01.idx"
	activeIndex = "data/indexed-0.*/*71.idx"
)

// An earlier commit has indexed a sealed segment, and the active one while it was idle. It was killed after further
// appends. Both indexes have trailers. The broker accepts them, and serves all records.
func TestKeptIndexes(t *testing.T) {
	forKeptStateSince(t, "cb38d5a", makeKeptIndexes, func(t *testing.T, commit string) {
		dir := t.TempDir()
		unpack(t, keptFile(commit, "-indexes.tar.gz"), dir)
		for _, pattern := range []string{sealedIndex, activeIndex} {
			path, index := onlyFile(t, dir, pattern)
			// docs/reference/formats/segment.md has the layout.
			if points := int(binary.LittleEndian.Uint32(index[56:])); len(index) != 72+24*points+2*points+4 {
				t.Errorf("%s has no trailer: %d bytes for %d points", path, len(index), points)
			}
		}
		if out := (&maker{t: t}).weir(0, "check", filepath.Join(dir, "data")); strings.Contains(out, ".idx") {
			t.Errorf("weir check must accept the indexes:\n%s", out)
		}

		// A rebuilt index can have the same content, but not the same modification time.
		path, _ := onlyFile(t, dir, sealedIndex)
		mustSucceed(t, os.Chtimes(path, keptTime, keptTime))
		b := startKept(t, dir)
		(&maker{t, WaitContext(t), b.Addr}).fetchOnce()
		compareKept(t, hashRecords(describe(t, b.Addr)), commit, "-indexes.txt")
		b.Stop(t)
		info, err := os.Stat(path)
		if mustSucceed(t, err); !info.ModTime().Equal(keptTime) {
			t.Error("the broker has rebuilt the index of the sealed segment")
		}
	})
}

// fetchOnce reads the sealed segment without a retry. A misread trailer breaks only the first response, because
// the broker then scans the segment.
func (m *maker) fetchOnce() {
	client := m.client(kgo.MaxVersions(kversion.V2_8_0())) // Fetch still has topic names
	defer client.Close()
	m.awaitInSync("indexed", 1)
	request, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1 << 20
	request.Topics = []kmsg.FetchRequestTopic{{Topic: "indexed", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	response, err := request.RequestWith(m.ctx, client.Broker(1))
	m.must(err)
	if p := response.Topics[0].Partitions[0]; len(p.RecordBatches) < 70*4000 {
		m.t.Errorf("the first Fetch returned %d bytes and error %d, want the whole segment", len(p.RecordBatches), p.ErrorCode)
	}
}

func makeKeptIndexes(t *testing.T, commit string) {
	dir := t.TempDir()
	b := startKept(t, dir)
	m := &maker{t, WaitContext(t), b.Addr}
	client := m.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	m.create(kadm.NewClient(client), "indexed", 1)
	// A trailer needs entries below 8 KiB, and the checkpoint of an idle log needs 256 KiB.
	round := func() {
		for range 70 {
			r := &kgo.Record{Topic: "indexed", Timestamp: keptTime, Value: bytes.Repeat([]byte("weir"), 1000)}
			m.must(client.ProduceSync(m.ctx, r).FirstErr())
		}
	}
	round()
	b.Stop(t)
	b.Restart(t) // the next append rolls the segment
	round()
	m.await("the idle log has an index and a snapshot", func() bool { return hasFile(dir, activeIndex) && hasFile(dir, "data/indexed-0.*/*140.*") })
	m.produce(client, "indexed", 0, 3)
	b.Kill(t)
	pack(t, keptFile(commit, "-indexes.tar.gz"), dir, "data")
}
