package differential

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	compat "weir/compat-tests"
)

const answerWithin = compat.WaitLimit

// session is a run of a case against one broker. It stores the responses, which are then compared
// with those of the other broker.
type session struct {
	t    *testing.T
	name string // name of the broker
	addr string
	// prefix of topic names: the same for both brokers, but different in each run of a case
	prefix  string
	start   int64  // timestamp of the first record, the same for both brokers
	client  string // client id; empty for the default
	user    string // logs in to the broker; empty on a listener without SASL
	isOld   bool   // the broker is compared with Kafka 3.9
	conn    net.Conn
	counter int32
	answers []answer
	ids     map[string][16]byte // topic ids by name; they differ between the brokers
	groups  map[string]bool     // groups whose coordinator knows the topics
	txns    map[string]txnProducer
	tokens  map[string][]byte // HMACs of delegation tokens by owner
}

// answer is the response to a request, or the error.
type answer struct {
	what    string // name of the step
	key     int16
	version int16
	body    kmsg.Response // nil if err is set
	err     error
}

var errClosed = errors.New("the connection was closed")

// topic returns the full name of a topic of the case. For a name such as "read/a" it begins with
// the class (users_test.go).
func (s *session) topic(name string) string {
	if class, rest, ok := strings.Cut(name, "/"); ok && classes[class] != nil {
		return class + "." + s.prefix + rest
	}
	return s.prefix + name
}

// ask sends a request and stores the response under the name of a step. If the broker closes the
// connection, it returns nil, and the next request uses a new connection.
func (s *session) ask(what string, version int16, request kmsg.Request) kmsg.Response {
	s.t.Helper()
	response, err := s.send(version, request)
	for tries := 0; loading(response) && tries < 100; tries++ {
		time.Sleep(20 * time.Millisecond)
		response, err = s.send(version, request)
	}
	s.answers = append(s.answers, answer{what, request.Key(), version, response, err})
	return response
}

// askOwn is like ask, for Metadata of all topics. It stores only the topics of this case.
func (s *session) askOwn(what string, version int16, request *kmsg.MetadataRequest) {
	s.t.Helper()
	if r, ok := s.ask(what, version, request).(*kmsg.MetadataResponse); ok {
		r.Topics = slices.DeleteFunc(r.Topics, func(t kmsg.MetadataResponseTopic) bool {
			return t.Topic == nil || !strings.HasPrefix(*t.Topic, s.prefix)
		})
	}
}

// loading reports whether a request must be repeated: Kafka returns COORDINATOR_LOAD_IN_PROGRESS
// while it fetches producer ids.
func loading(response kmsg.Response) bool {
	r, ok := response.(*kmsg.InitProducerIDResponse)
	return ok && r.ErrorCode == 14
}

// quiet sends a request that only prepares the case. The response is not compared, and the request
// must succeed.
func (s *session) quiet(version int16, request kmsg.Request) kmsg.Response {
	s.t.Helper()
	response, err := s.send(version, request)
	if err != nil {
		s.t.Fatalf("%s: %s v%d: %v", s.name, kmsg.NameForKey(request.Key()), version, err)
	}
	return response
}

func (s *session) send(version int16, request kmsg.Request) (kmsg.Response, error) {
	s.connect()
	request.SetVersion(version)
	s.counter++
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(cmp.Or(s.client, "differential"))).AppendRequest(nil, request, s.counter)
	if err := s.write(frame); err != nil {
		return nil, err
	}
	if p, ok := request.(*kmsg.ProduceRequest); ok && p.Acks == 0 {
		return nil, nil
	}
	body, err := s.read()
	if err != nil {
		s.close()
		return nil, err
	}
	response := request.ResponseKind()
	return response, decode(response, body, s.counter)
}

// connect opens a connection if there is none.
func (s *session) connect() {
	if s.conn != nil {
		return
	}
	conn, err := net.DialTimeout("tcp", s.addr, answerWithin)
	if err != nil {
		s.t.Fatalf("%s: %v", s.name, err)
	}
	s.conn = conn
	if s.user != "" {
		s.logIn()
	}
}

func (s *session) write(frame []byte) error {
	s.connect()
	if err := s.conn.SetDeadline(time.Now().Add(answerWithin)); err != nil {
		return err
	}
	if _, err := s.conn.Write(frame); err != nil {
		s.close()
		return errClosed
	}
	return nil
}

// read returns the next frame without its size.
func (s *session) read() ([]byte, error) {
	return readFrame(s.conn)
}

func readFrame(conn net.Conn) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return nil, closedOr(err)
	}
	n := binary.BigEndian.Uint32(size[:])
	if n < 4 || n > 64<<20 {
		return nil, fmt.Errorf("invalid response size: %d bytes", n)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(conn, body); err != nil {
		return nil, closedOr(err)
	}
	return body, nil
}

// closedOr returns the same error for all ways in which a connection can end, because a reset means
// the same as an end of file.
func closedOr(err error) error {
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		return errors.New("no response")
	}
	return errClosed
}

func decode(response kmsg.Response, body []byte, correlation int32) error {
	if got := int32(binary.BigEndian.Uint32(body)); got != correlation {
		return fmt.Errorf("got correlation id %d, want %d", got, correlation)
	}
	body = body[4:]
	if response.IsFlexible() && response.Key() != 18 {
		if len(body) == 0 || body[0] != 0 {
			return fmt.Errorf("unexpected tagged fields in the response header: % x", body[:min(8, len(body))])
		}
		body = body[1:]
	}
	if response.Key() == 18 && len(body) >= 2 && binary.BigEndian.Uint16(body) == 35 {
		response.SetVersion(0) // KIP-511: an UNSUPPORTED_VERSION response always has version 0
	}
	if err := response.ReadFrom(body); err != nil {
		return fmt.Errorf("cannot decode the response: %w", err)
	}
	return nil
}

func (s *session) close() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

// create creates a topic and waits until the broker serves it.
func (s *session) create(name string, partitions int32, configs ...string) {
	s.t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = s.topic(name), partitions, 1
	for i := 0; i+1 < len(configs); i += 2 {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: configs[i], Value: &configs[i+1]})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	request.TimeoutMillis = 10_000
	response := s.quiet(7, request).(*kmsg.CreateTopicsResponse)
	if code := response.Topics[0].ErrorCode; code != 0 {
		s.t.Fatalf("%s: create %s: error code %d", s.name, name, code)
	}
	s.ids[name] = response.Topics[0].TopicID
	s.settle(name, partitions)
}

// settle waits until all partitions of a topic have leaders, because Kafka responds to changes
// before it has updated its own metadata.
func (s *session) settle(name string, partitions int32) {
	s.t.Helper()
	full := s.topic(name)
	s.until(func() bool {
		request := kmsg.NewPtrListOffsetsRequest()
		request.ReplicaID = -1
		topic := kmsg.ListOffsetsRequestTopic{Topic: full}
		for p := range partitions {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition, partition.Timestamp = p, -1
			topic.Partitions = append(topic.Partitions, partition)
		}
		request.Topics = append(request.Topics, topic)
		for _, p := range s.quiet(7, request).(*kmsg.ListOffsetsResponse).Topics[0].Partitions {
			if p.ErrorCode != 0 {
				return false
			}
		}
		return true
	})
}

// until polls until done returns true, for changes that a broker makes in the background.
func (s *session) until(done func() bool) {
	s.t.Helper()
	if !poll(done) {
		s.t.Fatalf("%s: the awaited change did not happen in time", s.name)
	}
}

// poll calls done until it returns true. It reports whether that happened within answerWithin.
func poll(done func() bool) bool {
	limit := time.Now().Add(answerWithin)
	for pause := time.Millisecond; !done(); pause = min(2*pause, 20*time.Millisecond) {
		if time.Now().After(limit) {
			return false
		}
		time.Sleep(pause) // Kafka does not signal when a change takes effect
	}
	return true
}

// awaitMetadata waits until all parts of the broker have applied the earlier metadata changes.
// Kafka publishes one batch of changes at a time, first to the cache that responses come from. Of
// two later changes, the first may share their batch, but the second is visible only after it.
func (s *session) awaitMetadata() {
	s.t.Helper()
	user := s.prefix + "barrier"
	query := &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: &user}}}
	for _, isRemoved := range []bool{false, true} {
		s.quiet(1, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1, Remove: isRemoved}},
		}}})
		s.until(func() bool {
			return (len(s.quiet(1, query).(*kmsg.DescribeClientQuotasResponse).Entries) == 0) == isRemoved
		})
	}
}

func ptr[T any](v T) *T { return &v }
