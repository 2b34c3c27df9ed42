package testbed

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol/record"
)

// Wire is one connection over loopback that sends the same request repeatedly and allocates nothing
// itself.
type Wire struct {
	Conn    net.Conn
	Request []byte
	Answer  []byte
}

// Exchange returns the response, which is valid until the next call.
func (w *Wire) Exchange(t testing.TB) []byte {
	if _, err := w.Conn.Write(w.Request); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(w.Conn, w.Answer[:4]); err != nil {
		t.Fatal(err)
	}
	n := binary.BigEndian.Uint32(w.Answer)
	if _, err := io.ReadFull(w.Conn, w.Answer[:n]); err != nil {
		t.Fatal(err)
	}
	return w.Answer[:n]
}

// BatchOf makes a batch of records with random values.
func BatchOf(records, size int) record.Batch {
	value := make([]byte, size)
	chacha := rand.NewChaCha8([32]byte{})
	var b record.Builder
	for range records {
		_, _ = chacha.Read(value)
		b.Add(time.Now().UnixMilli(), nil, bytes.Clone(value))
	}
	return b.Bytes()
}

// LongPoll makes a Fetch that waits for ten minutes.
func LongPoll(topic string) kmsg.Request {
	r := kmsg.NewPtrFetchRequest()
	r.Version, r.ReplicaID, r.MaxWaitMillis, r.MinBytes, r.MaxBytes, r.SessionEpoch = 11, -1, 600_000, 1<<30, 1<<30, -1
	rt := kmsg.NewFetchRequestTopic()
	rt.Topic = topic
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 30
	rt.Partitions = append(rt.Partitions, p)
	r.Topics = append(r.Topics, rt)
	return r
}
