package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tally counts what the clients of a load have done.
type tally struct{ bytes, errors atomic.Int64 }

// ok reports whether err is nil. It counts errors, and prints the first ones.
func (t *tally) ok(err error) bool {
	if err != nil && t.errors.Add(1) <= 3 {
		fmt.Fprintln(os.Stderr, "bench: a client failed:", err)
	}
	return err == nil
}

// runClients runs n clients concurrently, and returns the megabytes of each.
func (t *tally) runClients(b *broker, n int, run func(c *cheapClient) error) []float64 {
	progress := make([]float64, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			c, err := dialCheap(b)
			if !t.ok(err) {
				return
			}
			defer c.conn.Close()
			t.ok(run(c))
			t.bytes.Add(c.bytes)
			progress[i] = float64(c.bytes) / 1e6
		})
	}
	all.Wait()
	return progress
}

// cheapClient sends prepared requests and discards records, so that hundreds of clients need
// little memory and CPU time.
type cheapClient struct {
	conn  net.Conn
	in    *bufio.Reader
	err   error // the first error of reading
	bytes int64 // produced and consumed
}

func dialCheap(b *broker) (*cheapClient, error) {
	addr := b.addr()
	if b.secured != nil {
		addr = b.secured.addr
	}
	conn, err := net.DialTimeout("tcp", addr, maxWait)
	if err != nil {
		return nil, err
	}
	if b.secured != nil {
		conn = tls.Client(conn, b.secured.trust)
	}
	return &cheapClient{conn: conn, in: bufio.NewReaderSize(conn, 128<<10)}, nil
}

// send writes a request, which has a minute for its response.
func (c *cheapClient) send(frame []byte) error {
	if err := c.conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	_, err := c.conn.Write(frame)
	return err
}

func (c *cheapClient) skip(n int) {
	if c.err == nil && n > 0 {
		_, c.err = c.in.Discard(n)
	}
}

// number reads a signed integer of 2 or 4 bytes. It returns 0 after an error.
func (c *cheapClient) number(size int) int {
	var b [4]byte
	if c.err == nil {
		_, c.err = io.ReadFull(c.in, b[:size])
	}
	return int(int32(binary.BigEndian.Uint32(b[:])) >> (32 - 8*size))
}

func (c *cheapClient) checkCode() {
	if code := c.number(2); c.err == nil {
		c.err = kerr.ErrorForCode(int16(code))
	}
}

// eachPartition reads the topics of a response. rest reads what follows a partition's error code.
func (c *cheapClient) eachPartition(rest func(partition int)) {
	for range c.number(4) {
		c.skip(c.number(2))
		for range c.number(4) {
			p := c.number(4)
			c.checkCode()
			rest(p)
		}
	}
}

// formatBatch returns a batch with a value of the given size for each key.
func formatBatch(at time.Time, size int, keys ...string) []byte {
	records, value := make([]kmsg.Record, len(keys)), make([]byte, size)
	for i, key := range keys {
		records[i] = kmsg.Record{Key: []byte(key), Value: value}
	}
	return encodeBatch(at, records, nil)
}

// encodeBatch returns a batch of records. compressor may be nil.
func encodeBatch(at time.Time, records []kmsg.Record, compressor kgo.Compressor) []byte {
	b := kmsg.RecordBatch{Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		FirstTimestamp: at.UnixMilli(), MaxTimestamp: at.UnixMilli(),
		NumRecords: int32(len(records)), LastOffsetDelta: int32(len(records) - 1)}
	var one []byte
	for i, r := range records {
		r.OffsetDelta = int32(i)
		one = r.AppendTo(one[:0]) // begins with a length of 0
		b.Records = append(binary.AppendVarint(b.Records, int64(len(one)-1)), one[1:]...)
	}
	if compressor != nil {
		compressed, codec := compressor.Compress(new(bytes.Buffer), b.Records)
		b.Records, b.Attributes = compressed, int16(codec)
	}
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

// formatProduce returns a request that appends a batch to each partition.
func formatProduce(topic string, partitions int, batch []byte) []byte {
	t := kmsg.ProduceRequestTopic{Topic: topic}
	for p := range int32(partitions) {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	q := &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{t}}
	return formatter.AppendRequest(nil, q, 0)
}

// produce sends a request from formatProduce, and checks the response.
func (c *cheapClient) produce(frame []byte) error {
	if err := c.send(frame); err != nil {
		return err
	}
	c.skip(8)                                 // size, correlation id
	c.eachPartition(func(int) { c.skip(24) }) // offsets, timestamp
	c.skip(4)                                 // throttle time
	if c.err == nil {
		c.bytes += int64(len(frame))
	}
	return c.err
}

// backlog is a topic whose partitions have the same number of copies of a batch with one record.
type backlog struct {
	topic               string
	partitions, batches int
	batch               []byte
}

func (l backlog) bytes() int64 { return int64(l.partitions * l.batches * len(l.batch)) }

func (l backlog) create(b *broker) error {
	if err := createTopic(b, l.topic, l.partitions); err != nil {
		return err
	}
	if err := awaitReady(b, l.topic, l.partitions); err != nil {
		return err
	}
	c, err := dialCheap(b)
	if err != nil {
		return err
	}
	defer c.conn.Close()
	frame := formatProduce(l.topic, l.partitions, l.batch)
	for i := 0; i < l.batches && err == nil; i++ {
		err = c.produce(frame)
	}
	return err
}

// newFetch returns a request with the default sizes of consumers.
func newFetch(topic string, offsets []int) *kmsg.FetchRequest {
	t := kmsg.FetchRequestTopic{Topic: topic}
	for i, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(i), int64(offset), 1<<20
		t.Partitions = append(t.Partitions, p)
	}
	return &kmsg.FetchRequest{Version: 11, ReplicaID: -1, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 50 << 20,
		SessionEpoch: -1, Topics: []kmsg.FetchRequestTopic{t}}
}

// consume fetches once, and then for as long as more returns true. At the end of a partition, it
// starts again.
func (c *cheapClient) consume(l backlog, more func() bool) error {
	offsets := make([]int, l.partitions)
	for {
		if err := c.send(formatter.AppendRequest(nil, newFetch(l.topic, offsets), 0)); err != nil {
			return err
		}
		c.skip(12) // size, correlation id, throttle time
		c.checkCode()
		c.skip(4) // session
		c.eachPartition(func(p int) {
			c.skip(24)               // offsets
			c.skip(16 * c.number(4)) // aborted transactions
			c.skip(4)                // preferred replica
			size := max(c.number(4), 0)
			if c.skip(size); c.err == nil {
				c.bytes += int64(size)
				offsets[p] = (offsets[p] + size/len(l.batch)) % l.batches
			}
		})
		if c.err != nil || !more() {
			return c.err
		}
	}
}
