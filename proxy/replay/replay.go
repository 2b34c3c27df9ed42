package replay

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/response"
	"weir/proxy/recording"
)

// responseTimeout is how much longer a response may take than in the recording.
const responseTimeout = 10 * time.Second

// Result is the outcome of a replay.
type Result struct {
	Requests int // number of requests sent
	// Requests not sent: they contain credentials, are incomplete in the recording, have an unknown
	// API key, or belong to a connection whose begin is missing in the recording.
	Skipped     int
	Lost        uint64 // number of frames that the recording lacks
	Compared    int    // number of responses compared
	Unanswered  int    // requests with a response in the recording, but none in the replay
	Offsets     int    // number of offsets for which both clusters returned records
	Differences []Difference
	Ignored     map[string]int // allowed differences, by the name of the rule
}

// player replays a recording.
type player struct {
	addr       string
	dial       func(ctx context.Context, network, addr string) (net.Conn, error)
	conns      map[uint32]*replayedConn
	brokers    map[int32]string // addresses of the other cluster's brokers
	comparison comparison
	fetched    *fetchedRecords
	delay      time.Duration // how far the replay is behind the recording
	outcome    Result
}

// Run replays a recording against the cluster at an address. It keeps the connections, the order
// and the timing of the recording. A request that followed a response in the recording is sent
// after the new response. A corrupt recording is replayed up to the damage, and the error wraps
// recording.ErrCorrupt.
func Run(ctx context.Context, from *recording.Reader, to string) (*Result, error) {
	p := &player{
		addr: to, dial: new(net.Dialer).DialContext,
		conns: map[uint32]*replayedConn{}, brokers: map[int32]string{}, fetched: newFetched(),
		comparison: comparison{
			ids: newIDs(), differences: map[differenceKey]*Difference{}, ignored: map[string]int{},
		},
	}
	defer func() {
		for _, c := range p.conns {
			c.close()
		}
	}()
	nc, err := p.dial(ctx, "tcp", to)
	if err != nil {
		return nil, err // the address is wrong, or the cluster is down
	}
	nc.Close()
	var began time.Time // when the recording would have started for the replay to be on time
	for {
		r, err := from.Next()
		switch {
		case err == io.EOF:
			return p.finish(), nil
		case errors.Is(err, recording.ErrCorrupt):
			return p.finish(), err
		case err != nil:
			return nil, err
		}
		if began.IsZero() {
			began = time.Now().Add(-r.At)
		}
		if r.Kind == recording.Request || r.Kind == recording.Opened {
			select {
			case <-time.After(time.Until(began.Add(r.At))):
			case <-ctx.Done():
				return p.finish(), ctx.Err()
			}
			p.delay = time.Since(began.Add(r.At))
		}
		p.replayRecord(ctx, r)
	}
}

// finish completes the result.
func (p *player) finish() *Result {
	p.outcome.Offsets = p.fetched.compareRecords(&p.comparison)
	for _, d := range p.comparison.differences {
		p.outcome.Differences = append(p.outcome.Differences, *d)
	}
	slices.SortFunc(p.outcome.Differences, func(a, b Difference) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Field, b.Field),
			cmp.Compare(b.Times, a.Times), cmp.Compare(a.Was+a.Now, b.Was+b.Now))
	})
	p.outcome.Ignored = maps.Clone(p.comparison.ignored)
	return &p.outcome
}

// replayRecord replays one record.
func (p *player) replayRecord(ctx context.Context, r *recording.Record) {
	c := p.conns[r.Conn]
	switch {
	case r.Kind == recording.Opened:
		name := fmt.Sprintf("connection %d", r.Conn)
		p.conns[r.Conn] = &replayedConn{name: name, broker: r.Broker}
	case r.Kind == recording.Lost:
		p.outcome.Lost += r.Count
	case r.Kind == recording.Answer && r.Part == recording.NoRoom:
		p.outcome.Lost++
	case c == nil && r.Kind == recording.Request:
		p.outcome.Skipped++
	case c == nil:
	case r.Kind == recording.Closed:
		c.close()
		delete(p.conns, r.Conn)
	case r.Kind == recording.Request:
		if p.sendRequest(ctx, c, r) {
			p.outcome.Requests++
		} else {
			p.outcome.Skipped++
		}
	case r.Kind == recording.Answer && len(r.Frame) >= 4:
		p.compareResponse(ctx, c, r)
	}
}

// connect opens a client's connection, to the broker that corresponds to the recorded one.
func (p *player) connect(ctx context.Context, c *replayedConn) bool {
	if c.nc != nil {
		return true
	}
	addr := p.addr
	id, known := p.comparison.ids.numbers[numericID{kind: "broker", value: int64(c.broker)}]
	if broker := p.brokers[int32(id)]; known && broker != "" {
		addr = broker
	}
	nc, err := p.dial(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	c.start(nc)
	return true
}

// sendRequest sends a request with the ids of the other cluster.
func (p *player) sendRequest(ctx context.Context, c *replayedConn, r *recording.Record) bool {
	h, body, err := protocol.ParseHeader(r.Frame)
	api, known := protocol.Lookup(h.Key)
	if r.Part != recording.Whole || err != nil || !known || h.Version > api.Max {
		return false
	}
	if h.Key == int16(kmsg.SASLHandshake) || !p.connect(ctx, c) {
		return false
	}
	req := protocol.NewRequest(h)
	if protocol.Decode(req, body, nil) != nil {
		return false
	}
	p.comparison.ids.translate(req, "")
	shortenWait(req, p.delay)
	frame, err := protocol.Append(r.Frame[:len(r.Frame)-len(body)], req)
	if err != nil {
		return false
	}
	if err := c.send(frame); err != nil {
		c.close()
		return false
	}
	if q, ok := req.(*kmsg.ProduceRequest); !ok || q.Acks != 0 {
		c.sent = append(c.sent, sentRequest{h.CorrelationID, req})
	}
	return true
}

// shortenWait makes a Fetch return immediately if the replay is late. If records of the recorded
// cluster are missing in the other one, each Fetch would otherwise wait for its full timeout and
// delay all later requests.
func shortenWait(req kmsg.Request, late time.Duration) {
	if q, ok := req.(*kmsg.FetchRequest); ok && late > time.Second {
		q.MaxWaitMillis = 0
	}
}

// compareResponse compares a recorded response with the new one.
func (p *player) compareResponse(ctx context.Context, c *replayedConn, r *recording.Record) {
	sent, frame, ok := c.takeResponse(int32(binary.BigEndian.Uint32(r.Frame)))
	if !ok || r.Part != recording.Whole {
		return
	}
	api, _ := protocol.Lookup(sent.req.Key())
	if frame == nil {
		p.outcome.Unanswered++
		p.addDifference(c, r, api.Name, "", "a response", "none")
		c.close()
		return
	}
	was, err := decodeResponse(sent.req, r.Frame)
	if err != nil {
		return // the proxy forwarded the response without decoding it
	}
	now, err := decodeResponse(sent.req, frame)
	if err != nil {
		p.addDifference(c, r, api.Name, "", "a response", err.Error())
		return
	}
	p.outcome.Compared++
	now = p.awaitResult(ctx, sent.req, was, now)
	switch now := now.(type) {
	case *kmsg.MetadataResponse:
		for _, b := range now.Brokers {
			p.brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
		p.fetched.learnTopics(was.(*kmsg.MetadataResponse))
		p.fetched.learnTopics(now)
	case *kmsg.FetchResponse:
		was := was.(*kmsg.FetchResponse)
		p.fetched.addBatches(p.fetched.before, was)
		p.fetched.addBatches(p.fetched.after, now)
		p.compareFetch(c, r, sent.req, was, now)
		return
	}
	p.comparison.compareResponses(sent.req, was, now, describePosition(c, r))
}

// addDifference reports a difference in the response r.
func (p *player) addDifference(c *replayedConn, r *recording.Record, api, field, was, now string) {
	p.comparison.api = api
	p.comparison.position = describePosition(c, r)
	p.comparison.addDifference(field, was, now)
}

// compareFetch compares the parts of a Fetch response that do not depend on timing: the error code,
// the session, and the error codes of partitions that are in both responses.
func (p *player) compareFetch(
	c *replayedConn, r *recording.Record, req kmsg.Request, was, now *kmsg.FetchResponse,
) {
	recorded := map[recordPosition]protocol.Code{}
	for _, t := range was.Topics {
		id, translated := p.comparison.ids.uuids[t.TopicID]
		if !translated {
			id = t.TopicID
		}
		for _, partition := range t.Partitions {
			recorded[partitionOf(t.Topic, id, partition.Partition)] = protocol.Code(partition.ErrorCode)
		}
	}
	for _, t := range now.Topics {
		for _, partition := range t.Partitions {
			before, ok := recorded[partitionOf(t.Topic, t.TopicID, partition.Partition)]
			after := protocol.Code(partition.ErrorCode)
			if ok && before != after {
				p.addDifference(c, r, "Fetch", "Topics.Partitions.ErrorCode", before.String(), after.String())
			}
		}
	}
	for _, resp := range []*kmsg.FetchResponse{was, now} {
		resp.Topics = nil
		resp.Brokers = nil
	}
	p.comparison.ignored["moment"]++
	p.comparison.compareResponses(req, was, now, describePosition(c, r))
}

// partitionOf returns a partition whose topic has a name or an id.
func partitionOf(topic string, id [16]byte, partition int32) recordPosition {
	return recordPosition{topic: topic + protocol.UUID(id).String(), partition: partition}
}

// describePosition says for people where a record is in the recording.
func describePosition(c *replayedConn, r *recording.Record) string {
	return fmt.Sprintf("%s at %s", c.name, r.At.Round(time.Millisecond))
}

// decodeResponse decodes the response to a request.
func decodeResponse(req kmsg.Request, frame []byte) (kmsg.Response, error) {
	_, body, err := protocol.ResponseBody(req.Key(), req.GetVersion(), frame)
	if err != nil {
		return nil, err
	}
	return response.Decode(req.Key(), req.GetVersion(), body, nil)
}
