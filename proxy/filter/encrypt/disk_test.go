package encrypt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/protocol/record"
)

// topicsWithText returns the topics whose files on the disk of a broker have a text, also in
// compressed batches.
func topicsWithText(t *testing.T, dir, text string) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the broker has removed it meanwhile
			return nil
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		folder := filepath.Dir(name)
		isData := filepath.Base(folder) == "wal"
		if isData {
			folder = filepath.Dir(folder)
		}
		if bytes.Contains(content, []byte(text)) || isData && hasRecordWith(t, content, text) {
			name, _, _ := strings.Cut(filepath.Base(folder), ".") // without the id of the topic
			found[name] = true
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// hasRecordWith reports whether a data file of a log has a record with a text.
// docs/reference/formats/segment.md describes such files.
func hasRecordWith(t *testing.T, file []byte, text string) (found bool) {
	t.Helper()
	for len(file) > 0 {
		size, n := binary.Uvarint(file)
		if n <= 0 || size == 0 || uint64(len(file)-n) < size {
			return found
		}
		for run := file[n : n+int(size)]; len(run) > 0; {
			b, rest, err := record.Next(run)
			if err != nil {
				t.Fatal(err)
			}
			run = rest
			if err := record.Records(b, func(r *record.Record) bool {
				found = found || bytes.Contains(r.Value, []byte(text)) || bytes.Contains(r.Headers, []byte(text))
				return true
			}); err != nil {
				t.Fatal(err)
			}
		}
		file = file[n+int(size):]
	}
	return found
}

// The disk of the cluster has no plaintext in any file, also where producers or topics compress
// records. The same search finds the records of other topics.
func TestDiskHasNoPlaintext(t *testing.T) {
	t.Parallel()
	const text = "a value that nobody may read"
	dir := t.TempDir()
	b := brokertest.Start(t, brokertest.Set("log.dirs", dir))
	f, _ := newFilter(t, Config{Topics: []string{"secret-*"}, Headers: []string{"card"}, Readers: []string{"*"}}, keyLine("one", 'k'))
	c := connect(t, startProxy(t, b.Addr(), f), "ann")
	want := map[string]bool{}
	for _, codec := range []string{"producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"} {
		q := kmsg.NewPtrCreateTopicsRequest()
		for _, kind := range []string{"secret", "open"} {
			topic := kmsg.NewCreateTopicsRequestTopic()
			topic.Topic = kind + "-" + codec
			topic.NumPartitions = 1
			topic.ReplicationFactor = 1
			topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "compression.type", Value: &codec}}
			q.Topics = append(q.Topics, topic)
		}
		r, err := q.RequestWith(t.Context(), c)
		if err != nil || r.Topics[0].ErrorCode != 0 || r.Topics[1].ErrorCode != 0 {
			t.Fatal(r, err)
		}
		want["open-"+codec+"-0"] = true
		for n := range 20 {
			for _, topic := range q.Topics {
				send(t, c, &kgo.Record{
					Topic: topic.Topic, Key: fmt.Append(nil, n), Value: []byte(text + text),
					Headers: []kgo.RecordHeader{{Key: "card", Value: []byte(text + text)}},
				})
			}
		}
	}
	found := topicsWithText(t, dir, text)
	if fmt.Sprint(found) != fmt.Sprint(want) {
		t.Errorf("the text is on the disk in %v, want %v", found, want)
	}
}
