package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxWait is the time limit of every wait for a broker.
const maxWait = 5 * time.Minute

// defaultReplicas makes the broker use default.replication.factor: one replica on a single broker,
// three on a cluster.
const defaultReplicas = -1

// batchBytes is the maximum size of a producer's batches.
const batchBytes = 1_000_000

// producer returns a client that produces to a topic as fast as it can. It does not compress
// batches, unless opts say so.
func producer(b system, topic string, opts ...kgo.Opt) (*kgo.Client, error) {
	all := append(b.options(), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.ProducerBatchMaxBytes(batchBytes),
		kgo.MaxBufferedRecords(1<<20), kgo.MaxBufferedBytes(64<<20),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.UniformBytesPartitioner(batchBytes, false, false, nil)))
	return kgo.NewClient(append(all, opts...)...)
}

// createTopic creates a topic. Each of set is a setting, as name=value.
func createTopic(b system, topic string, partitions int, set ...string) error {
	client, err := kgo.NewClient(b.options()...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	settings := map[string]*string{}
	for _, s := range set {
		name, value, _ := strings.Cut(s, "=")
		settings[name] = &value
	}
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(ctx, int32(partitions), defaultReplicas, settings, topic)
	if err != nil {
		return fmt.Errorf("create %s: %w", topic, err)
	}
	return nil
}

func deleteTopic(b system, topics ...string) error {
	client, err := kgo.NewClient(b.options()...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	gone, err := kadm.NewClient(client).DeleteTopics(ctx, topics...)
	if err = errors.Join(err, gone.Error()); err != nil {
		return fmt.Errorf("delete %s: %w", topics, err)
	}
	time.Sleep(2 * time.Second) // the broker deletes the files one second later
	return nil
}

// wire is a plain connection that sends one request at a time. It is used where milliseconds are
// measured, or where the client must use little processor time.
type wire struct {
	conn          net.Conn
	reader        *bufio.Reader
	buf           []byte
	correlationID int32
	deadline      time.Time // the current deadline of conn
	body          []byte    // memory of the last response, if reusesBody is set
	// reusesBody says that the bytes of a response are not used after the next request.
	reusesBody bool
}

func newWire(conn net.Conn) *wire { return &wire{conn: conn, reader: bufio.NewReader(conn)} }

// dial opens a connection to b.
func dial(b *broker) (*wire, error) {
	conn, err := net.DialTimeout("tcp", b.addr(), maxWait)
	if err != nil {
		return nil, err
	}
	return newWire(conn), nil
}

func (w *wire) close() error { return w.conn.Close() }

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench"))

func (w *wire) call(request kmsg.Request, version int16) (kmsg.Response, error) {
	request.SetVersion(version)
	w.correlationID++
	// Setting a deadline for every request would cost too much.
	if now := time.Now(); w.deadline.Sub(now) < maxWait {
		w.deadline = now.Add(2 * maxWait)
		if err := w.conn.SetDeadline(w.deadline); err != nil {
			return nil, err
		}
	}
	w.buf = formatter.AppendRequest(w.buf[:0], request, w.correlationID)
	if _, err := w.conn.Write(w.buf); err != nil {
		return nil, err
	}
	size, err := w.reader.Peek(4)
	if err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size)
	if n < 5 || n > 64<<20 {
		return nil, fmt.Errorf("invalid response size: %d bytes", n)
	}
	body := w.body
	if cap(body) < int(4+n) {
		body = make([]byte, 4+n)
	}
	body = body[:4+n]
	if w.reusesBody {
		w.body = body
	}
	if _, err := io.ReadFull(w.reader, body); err != nil {
		return nil, err
	}
	body = body[8:] // skip the size and the correlation id
	if request.IsFlexible() {
		if body[0] != 0 {
			return nil, errors.New("unexpected tagged fields in the response header")
		}
		body = body[1:]
	}
	response := request.ResponseKind()
	return response, response.ReadFrom(body)
}

// awaitReady polls until Metadata lists the broker. If topic is not empty, it also waits until the
// broker returns the end offsets of all partitions.
func awaitReady(b *broker, topic string, partitions int) error {
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics = []kmsg.MetadataRequestTopic{}
	var all []int32
	for p := range partitions {
		all = append(all, int32(p))
	}
	ends := newListOffsets(topic, all)
	return poll(b, func(w *wire) (bool, error) { return w.listsBroker(metadata, ends), nil })
}

// newListOffsets returns a request for the end offsets of partitions.
func newListOffsets(topic string, partitions []int32) *kmsg.ListOffsetsRequest {
	ends := kmsg.NewPtrListOffsetsRequest()
	ends.ReplicaID = -1
	list := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for _, p := range partitions {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition = p
		partition.Timestamp = -1
		list.Partitions = append(list.Partitions, partition)
	}
	ends.Topics = append(ends.Topics, list)
	return ends
}

// poll calls ready with a new connection until ready returns true or an error. It fails if the
// process ends.
func poll(b *broker, ready func(*wire) (bool, error)) error {
	limit := time.Now().Add(maxWait)
	for ; time.Now().Before(limit); time.Sleep(500 * time.Microsecond) {
		if err := b.checkRunning(); err != nil {
			return err
		}
		conn, err := net.DialTimeout("tcp", b.addr(), time.Second)
		if err != nil {
			continue
		}
		yes, err := ready(newWire(conn))
		conn.Close()
		if yes || err != nil {
			return err
		}
	}
	return fmt.Errorf("%s is not ready after %v", b.name, maxWait)
}

// listsBroker reports whether Metadata lists a broker and, if ends names a topic, whether the
// broker returns all end offsets.
func (w *wire) listsBroker(metadata *kmsg.MetadataRequest, ends *kmsg.ListOffsetsRequest) bool {
	response, err := w.call(metadata, 8)
	if err != nil || len(response.(*kmsg.MetadataResponse).Brokers) == 0 {
		return false
	}
	if ends.Topics[0].Topic == "" {
		return true
	}
	return w.returnsEnds(ends)
}

// returnsEnds reports whether the broker returns all requested end offsets without an error.
func (w *wire) returnsEnds(ends *kmsg.ListOffsetsRequest) bool {
	response, err := w.call(ends, 5)
	if err != nil {
		return false
	}
	partitions := response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions
	return !slices.ContainsFunc(partitions, func(p kmsg.ListOffsetsResponseTopicPartition) bool {
		return p.ErrorCode != 0
	})
}
