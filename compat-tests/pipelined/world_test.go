package pipelined

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// target is a connection to a broker.
type target struct {
	t        *testing.T
	conn     net.Conn
	replicas []int32 // all brokers, beginning with this one
}

func newTarget(t *testing.T, addr string, brokers int) *target {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	b := &target{t: t, conn: conn}
	b.await(&kmsg.MetadataRequest{Version: 9}, func(r kmsg.Response) bool {
		b.replicas = nil
		for _, broker := range r.(*kmsg.MetadataResponse).Brokers {
			if b.replicas = append(b.replicas, broker.NodeID); strings.HasSuffix(addr, fmt.Sprint(":", broker.Port)) {
				slices.Reverse(b.replicas)
			}
		}
		return len(b.replicas) == brokers
	})
	return b
}

// exchange writes all requests at once, and then reads their responses.
func (b *target) exchange(requests ...kmsg.Request) (responses []kmsg.Response) {
	b.t.Helper()
	check := func(_ any, err error) {
		b.t.Helper()
		if err != nil {
			b.t.Fatal(err)
		}
	}
	var frames []byte
	for _, q := range requests {
		frames = append(frames, kmsg.NewRequestFormatter().AppendRequest(nil, q, 0)...)
	}
	check(nil, b.conn.SetDeadline(time.Now().Add(time.Minute)))
	check(b.conn.Write(frames))
	for _, q := range requests {
		var size uint32
		check(nil, binary.Read(b.conn, binary.BigEndian, &size))
		body := kbin.Reader{Src: make([]byte, size)}
		check(io.ReadFull(b.conn, body.Src))
		body.Int32()
		r := q.ResponseKind()
		if r.IsFlexible() {
			kmsg.SkipTags(&body)
		}
		check(nil, r.ReadFrom(body.Src))
		responses = append(responses, r)
	}
	return responses
}

// await repeats a request until its response is as expected.
func (b *target) await(q kmsg.Request, isDone func(kmsg.Response) bool) (r kmsg.Response) {
	b.t.Helper()
	if !eventually(func() bool { r = b.exchange(q)[0]; return isDone(r) }) {
		b.t.Fatalf("%T: %+v", q, r)
	}
	return r
}

func eventually(isTrue func() bool) bool {
	for deadline := time.Now().Add(30 * time.Second); !isTrue(); {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(2 * time.Millisecond) // the broker does not tell when background work is done
	}
	return true
}

func succeeds(r kmsg.Response) bool { return !strings.Contains(summary(r), "ErrorCode") }

// world has the resources for one pair of requests. The target leads or coordinates all of them.
type world struct {
	*target
	name       string // of the topic and the user
	group, txn string // empty if the world has only a topic
	producer   int64
	epoch      int16
	sequence   int32
}

var worlds int

// newWorld creates a topic. With data, it adds a record, a committed offset and a transactional id.
func (b *target) newWorld(t *testing.T, withData bool) *world {
	t.Helper()
	worlds++
	w := &world{target: b, name: "w" + strconv.Itoa(worlds)}
	b.await(w.createTopic(w.name), succeeds)
	b.await(w.listOffset(-1), succeeds)
	if !withData {
		return w
	}
	w.group, w.txn = w.coordinated(0), w.coordinated(1)
	b.await(w.produce(false), succeeds)
	b.await(w.commit(1), succeeds)
	r := b.await(&kmsg.InitProducerIDRequest{
		Version: 5, TransactionalID: &w.txn, TransactionTimeoutMillis: 600_000, ProducerID: -1, ProducerEpoch: -1,
	}, succeeds).(*kmsg.InitProducerIDResponse)
	w.producer, w.epoch = r.ProducerID, r.ProducerEpoch
	return w
}

// coordinated returns a new name of a group or transaction that the target coordinates.
func (w *world) coordinated(kind int8) string {
	for i := range 1000 {
		q := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: kind, CoordinatorKey: fmt.Sprint(w.name, "-", i)}
		if w.await(q, succeeds).(*kmsg.FindCoordinatorResponse).NodeID == w.replicas[0] {
			return q.CoordinatorKey
		}
	}
	w.t.Fatalf("broker %d is no coordinator", w.replicas[0])
	return ""
}

// send sends two requests, and returns the summaries of their responses.
func (w *world) send(first, second request, pipelined bool) [2]string {
	a, b := first.build(w), second.build(w)
	var responses []kmsg.Response
	if pipelined {
		responses = w.exchange(a, b)
	} else {
		responses = append(w.exchange(a), w.exchange(b)...)
	}
	return [2]string{summary(responses[0]), summary(responses[1])}
}

// state describes all resources of the world.
func (w *world) state() string {
	requests := []kmsg.Request{w.metadata(), w.describeConfigs(), w.describeACLs(), w.describeQuota()}
	if w.group != "" {
		requests = append(requests, w.listOffset(-2), w.listOffset(-1), w.fetchOffset(),
			&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{w.txn}})
	}
	var lines []string
	for _, q := range requests {
		lines = append(lines, kmsg.NameForKey(q.Key())+": "+summary(w.exchange(q)[0]))
	}
	return strings.Join(lines, "\n")
}

func (w *world) remove() { w.exchange(deleteTopics(w.name, w.other())) }

// summary returns the fields of a response that do not depend on names, ids or times.
func summary(r kmsg.Response) string {
	if m, ok := r.(*kmsg.MetadataResponse); ok { // Kafka lists unknown topics last
		slices.SortFunc(m.Topics, func(a, b kmsg.MetadataResponseTopic) int { return strings.Compare(*a.Topic, *b.Topic) })
	}
	var out strings.Builder
	var add func(name string, v reflect.Value)
	add = func(name string, v reflect.Value) {
		switch v = reflect.Indirect(v); {
		case v.Kind() == reflect.Struct:
			for field, value := range v.Fields() {
				add(field.Name, value)
			}
		case v.Kind() == reflect.Slice:
			if slices.Contains([]string{"Partitions", "ACLs", "MatchingACLs"}, name) {
				fmt.Fprintf(&out, "%s=%d ", name, v.Len())
			}
			for i := range v.Len() {
				add("", v.Index(i))
			}
		case name == "ErrorCode" && v.Int() != 0,
			v.IsValid() && slices.Contains([]string{"Value", "Offset", "BaseOffset", "LowWatermark", "State"}, name):
			fmt.Fprintf(&out, "%s=%v ", name, v)
		}
	}
	add("", reflect.ValueOf(r))
	return out.String()
}
