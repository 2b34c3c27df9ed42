package coordinators

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/broker/internal/request/api"
	delivery "weir/broker/internal/request/share"
	"weir/controller"
	"weir/internal/net/peer"
	"weir/protocol"
	"weir/protocol/record"
)

// dial connects to the bed itself, like a broker that sends a Produce to another one.
func (x *bed) dial(int32, time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	go func() { // it ends when the other end is closed
		defer far.Close()
		for x.serve(far) == nil {
		}
	}()
	return near, nil
}

// serve answers one request.
func (x *bed) serve(nc net.Conn) error {
	var size [4]byte
	if _, err := io.ReadFull(nc, size[:]); err != nil {
		return err
	}
	in := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(nc, in); err != nil {
		return err
	}
	h, rest, err := protocol.ParseHeader(in)
	if err != nil {
		return err
	}
	q := protocol.NewRequest(h)
	if err := protocol.Decode(q, rest, nil); err != nil {
		return err
	}
	resp, err := x.handle(h, q)
	if err != nil {
		return err
	}
	if r, ok := resp.(kmsg.Response); ok {
		out := r.AppendTo(protocol.AppendResponseHeader(make([]byte, 4), h.Key, h.Version, h.CorrelationID))
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		_, err = nc.Write(out)
		return err
	}
	s := resp.(api.Streamed)
	defer s.Release()
	var out frame
	if err := s.Stream(h.CorrelationID, &out); err != nil {
		return err
	}
	_, err = nc.Write(out)
	return err
}

// newLetters returns a bed with the topic t, and the dead-letter topic dlq.g of the group g.
func newLetters(t *testing.T, maxBytes string) *bed {
	x := newBed(t)
	x.createTopic("t", 1)
	x.createTopic("dlq.g", 1)
	topic, group := int8(kmsg.ConfigResourceTypeTopic), int8(kmsg.ConfigResourceTypeGroupConfig)
	x.set(topic, "dlq.g", deadLettersAllowed, "true")
	x.set(topic, "dlq.g", "max.message.bytes", maxBytes)
	x.set(group, "g", deadLetterTopic, "dlq.g")
	x.set(group, "g", "errors.deadletterqueue.copy.record.enable", "true")
	return x
}

// deadLetters returns the part of a broker that copies the group's dead letters. The caller closes
// it.
func (x *bed) deadLetters(dial peer.Dialer) *deadLetters {
	c := Config{Settings: x.static, NodeID: 1, Replicas: x.replicas, API: x.api, Log: slog.New(slog.DiscardHandler), Now: time.Now}
	g := NewShareGroups(c, nil, peer.NewPool(peer.Config{Dial: dial, MaxFrame: 1 << 20}))
	g.Apply(nil, x.node.Image(), &controller.Delta{})
	return g.deadLetters
}

// copied returns the dead letters of the group as "offset=value".
func (x *bed) copied() (got []string) {
	x.t.Helper()
	var res partition.ReadResult
	q := partition.ReadRequest{MaxBytes: 1 << 20, AtLeastOne: true, LeaderEpoch: -1, LastFetchedEpoch: -1, ReplicaID: -1, ReplicaEpoch: -1}
	x.replicas.Read(partition.ID{Topic: x.node.Image().Topic("dlq.g").ID}, &q, &res)
	defer res.Records.Release()
	all, err := replica.ReadAll(&res.Records, new([]byte))
	for err == nil && len(all) > 0 {
		var b record.Batch
		if b, all, err = record.Next(all); err == nil {
			err = record.Records(b, func(r *record.Record) bool {
				r.EachHeader(func(key, value []byte) bool {
					if string(key) == headerOffset {
						got = append(got, fmt.Sprintf("%s=%s", value, r.Value))
					}
					return true
				})
				return true
			})
		}
	}
	if err != nil {
		x.t.Fatal(err)
	}
	return got
}

// rejected returns dead letters, each with one record.
func rejected(k letterSource, offsets ...int64) (list []letter) {
	for _, o := range offsets {
		list = append(list, letter{DeadLetter: delivery.DeadLetter{Group: k.group, ID: k.id, First: o, Last: o, Count: 1, Rejected: true}})
	}
	return list
}

// A record that is too large for the dead-letter topic even with gzip, or that cannot be read any more,
// is copied without its key and value. The records around it are copied as they are.
func TestDeadLettersWithoutValue(t *testing.T) {
	x := newLetters(t, "1000")
	var b record.Builder
	noise, compressible := make([]byte, 1000), strings.Repeat("d", 1000)
	if _, err := rand.NewChaCha8([32]byte{}).Read(noise); err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"a", string(noise), "c", compressible, "e"} {
		b.Add(time.Now().UnixMilli(), nil, []byte(value))
	}
	q := kmsg.NewPtrProduceRequest()
	q.Acks, q.TimeoutMillis = -1, 10_000
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Bytes()}}}}
	x.ok("produce", ask[*kmsg.ProduceResponse](x, 9, q).Topics[0].Partitions[0].ErrorCode)

	d := x.deadLetters(x.dial)
	defer d.stop()
	here := letterSource{"g", partition.ID{Topic: x.node.Image().Topic("t").ID}}
	d.copyRecords(here, rejected(here, 0, 1, 2, 3, 4))
	moved := letterSource{"g", partition.ID{Topic: protocol.UUID{9}}}
	d.copyRecords(moved, rejected(moved, 7, 8))
	if got, want := x.copied(), []string{"0=a", "1=", "2=c", "3=" + compressible, "4=e", "7=", "8="}; !slices.Equal(got, want) {
		t.Errorf("copied %q, want %q", got, want)
	}
}

// The delivery does not wait for each of many dead letters while their topic is not available.
func TestDeadLettersWithoutLeader(t *testing.T) {
	x := newLetters(t, "300") // each batch has room for a single letter
	synctest.Test(t, func(t *testing.T) {
		dials := 0
		d := x.deadLetters(func(int32, time.Duration) (net.Conn, error) {
			dials++
			return nil, errors.New("refused")
		})
		defer d.stop()
		k := letterSource{"g", partition.ID{Topic: protocol.UUID{9}}}
		start := time.Now()
		d.copyRecords(k, rejected(k, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9))
		if took := time.Since(start); took != 15*time.Second || dials < maxAttempts {
			t.Errorf("gave up after %v and %d attempts", took, dials)
		}
	})
}
