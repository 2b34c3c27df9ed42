package replica

import (
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/broker/internal/request/api"
	"weir/broker/internal/request/fetch"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// consumer sends Fetch requests within a fetch session to the handler of the API.
type consumer struct {
	t       testing.TB
	s       *api.Server
	session *api.Session
	topic   protocol.UUID
	id      int32
	epoch   int32
	next    []int64 // the next offset by partition
	changed []bool  // the session does not know the next offset
	frame   frame
}

var fetchEntry = api.Entries()[1]

// frame is the encoded response.
type frame struct {
	discard bool
	bytes   []byte
	size    int
}

func (f *frame) Bytes(b []byte) {
	if f.size += len(b); !f.discard {
		f.bytes = append(f.bytes, b...)
	}
}

func (f *frame) Data(d *record.Data) error {
	if f.size += d.Size; f.discard {
		return nil
	}
	b, err := ReadAll(d, new([]byte))
	f.bytes = append(f.bytes, b...)
	return err
}

func newConsumer(b *bed, topic protocol.UUID, partitions int) *consumer {
	c := &consumer{t: b.t, topic: topic, session: &api.Session{}, next: make([]int64, partitions), changed: make([]bool, partitions)}
	c.s = &api.Server{
		NodeID: 1, Image: func() *controller.Image { return b.img }, Config: b.cfg.Static,
		Replicas: b.m, Sessions: fetch.NewCache(10, func() int32 { return 7 }),
		FetchMaxBytes: 50 << 20, Authorizer: api.AllowAll{}, Now: time.Now, Log: slog.New(slog.DiscardHandler),
	}
	for i := range c.changed {
		c.changed[i] = true
	}
	return c
}

// fetch sends the next request, and returns the response.
func (c *consumer) fetch(minBytes, partitionBytes, waitMs int32) *kmsg.FetchResponse {
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.MaxBytes, q.MinBytes, q.MaxWaitMillis = 13, -1, 1<<20, minBytes, waitMs
	q.SessionID, q.SessionEpoch = c.id, c.epoch
	t := kmsg.FetchRequestTopic{TopicID: c.topic}
	for n, changed := range c.changed {
		if changed {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(n), c.next[n], partitionBytes
			t.Partitions = append(t.Partitions, p)
		}
	}
	clear(c.changed)
	if len(t.Partitions) > 0 {
		q.Topics = append(q.Topics, t)
	}
	call := &api.Call{Session: c.session, Body: q, Received: time.Now(), Header: protocol.Header{Key: 1, Version: 13}}
	r, err := fetchEntry.Handle(c.s, call)
	if p, ok := r.(*api.Pending); ok {
		r, err = p.Wait(context.Background())
	}
	if err != nil {
		c.t.Fatal(err)
	}
	streamed := r.(api.Streamed)
	// Only benchmarks release the response. A pool would pass its channel to a later test in a
	// bubble of synctest, whose time stands still while a goroutine waits for a channel of outside.
	if c.frame.discard {
		defer streamed.Release()
	}
	c.frame.bytes = c.frame.bytes[:0]
	c.frame.size = 0
	if err := streamed.Stream(5, &c.frame); err != nil {
		c.t.Fatal(err)
	}
	if c.frame.discard {
		return nil
	}
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = 13
	if binary.BigEndian.Uint32(c.frame.bytes[4:]) != 5 || resp.ReadFrom(c.frame.bytes[9:]) != nil || resp.ErrorCode != 0 {
		c.t.Fatalf("cannot read the response: %+v", resp)
	}
	c.id = resp.SessionID
	c.epoch++
	return resp
}

// A consumer with a fetch session reads partitions whose records lie elsewhere, in the log, and in
// both, and gets every record once.
func TestFetchThroughOlderParts(t *testing.T) {
	b := newBed(t, 1)
	b.close()
	b.cfg.Older = func(_ string, id partition.ID) remotelog.Part {
		if id.Partition%4 == 3 {
			return nil
		}
		part := &remotelogtest.Part{}
		for i := range int64(10 * id.Partition) {
			part.Add(olderBatch(10*i, 0, 10))
		}
		return part
	}
	b.open()
	defer b.close()
	const partitions = 12
	topic := b.topic("t", one, make([]int, partitions)...)
	for n := range int32(partitions) {
		for range n % 3 {
			b.ok(partition.ID{Topic: topic, Partition: n}, 30)
		}
	}
	c := newConsumer(b, topic, partitions)
	got := make([][]int64, partitions)
	for range 1000 {
		resp := c.fetch(1, 500, 0)
		if len(resp.Topics) == 0 {
			break
		}
		for _, p := range resp.Topics[0].Partitions {
			wantCode(t, "fetch", protocol.Code(p.ErrorCode), protocol.None)
			for rest := p.RecordBatches; len(rest) > 0; {
				var one record.Batch
				one, rest, _ = record.Next(rest)
				c.next[p.Partition] = one.NextOffset()
				c.changed[p.Partition] = true
				got[p.Partition] = append(got[p.Partition], offsetRange(one.BaseOffset(), one.NextOffset())...)
			}
		}
	}
	for n, offsets := range got {
		end := int64(n % 3 * 30)
		if n%4 != 3 {
			end += int64(100 * n)
		}
		if !slices.Equal(offsets, offsetRange(0, end)) {
			t.Errorf("partition %d: got the records %v, want those below %d", n, offsets, end)
		}
	}
}

// filed is an older part whose records are in a log on this disk, as in the cache of a branch.
type filed struct {
	remotelogtest.Part
	log Log
}

func (f *filed) Read(_ context.Context, q *remotelog.Range, r *remotelog.Batches) error {
	return f.log.Read(&r.Records, q.From, q.Limit, q.MaxBytes, q.AtLeastOne)
}

// BenchmarkFetch compares a Fetch of 1 MiB from the log with one from an older part whose records
// are on this disk.
func BenchmarkFetch(b *testing.B) {
	bed := newWALBed(b, b.TempDir())
	source := partition.ID{Topic: bed.topic("source", one, 0)}
	for range 64 {
		bed.append(source, 1, plain(256<<10))
	}
	part := &filed{log: bed.m.replicas.get(source).log}
	end := part.log.End()
	part.SetEnd(end)
	bed.m.cfg.Older = func(topic string, _ partition.ID) remotelog.Part {
		if topic == "older" {
			return part
		}
		return nil
	}
	for _, x := range []struct {
		name  string
		topic protocol.UUID
	}{{"log", source.Topic}, {"older", bed.topic("older", one, 0)}} {
		b.Run(x.name, func(b *testing.B) {
			c := newConsumer(bed, x.topic, 1)
			c.frame.discard = true
			b.ReportAllocs()
			b.SetBytes(1 << 20)
			for i := range b.N {
				c.id, c.epoch = 0, -1
				c.next[0] = int64(i) * 1000 % (end - 2000)
				c.changed[0] = true
				if c.fetch(1, 1<<20, 500); c.frame.size < 500<<10 {
					b.Fatalf("got %d bytes", c.frame.size)
				}
			}
		})
	}
	bed.close()
}
