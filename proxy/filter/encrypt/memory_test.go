package encrypt

import (
	"bytes"
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/record"
	"weir/proxy/filter"
)

// smallMemory has room for little at first, and for more after each wait.
type smallMemory struct {
	total, added, waits int
}

func (m *smallMemory) TryAdd(bytes int) bool {
	if m.added+bytes > m.total {
		return false
	}
	m.added += bytes
	return true
}

func (m *smallMemory) Add(_ context.Context, bytes int) error {
	if m.waits == 0 {
		return filter.Refuse(protocol.MessageTooLarge, "no room")
	}
	m.waits--
	m.total += 4 * bytes
	m.TryAdd(bytes)
	return nil
}

// TestEncryptedRecordsAreCounted encrypts a batch that needs much more memory than its request.
func TestEncryptedRecordsAreCounted(t *testing.T) {
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Readers: []string{"*"}}, keyLine("one", 'k'))
	b := record.Builder{Codec: record.Zstd}
	for range 100 {
		b.Add(1, nil, make([]byte, 40<<10))
	}
	packed := b.Bytes()
	for waits, want := range []protocol.Code{protocol.MessageTooLarge, protocol.None} {
		memory := &smallMemory{total: 1 << 20, waits: 10 * waits}
		x := begin(t, f, 9)
		x.Memory = memory
		q := &kmsg.ProduceRequest{Version: 9, Acks: 1, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: bytes.Clone(packed)}}},
		}}
		if _, err := x.Request(q); err != nil || x.Code != want {
			t.Fatalf("error code %v, %v, want %v", x.Code, err, want)
		}
		if want != protocol.None {
			continue
		}
		sealed := q.Topics[0].Partitions[0].Records
		if len(sealed) < 4_000_000 || memory.added < copies*len(sealed)*9/10 {
			t.Errorf("%d bytes of encrypted records need %d bytes of memory", len(sealed), memory.added)
		}
		opened, err := f.decryptRecords(t.Context(), nil, "t", sealed)
		if err != nil || !bytes.Equal(opened, packed) {
			t.Errorf("%d bytes are decrypted, error %v", len(opened), err)
		}
	}
}
