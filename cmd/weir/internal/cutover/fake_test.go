package cutover

import (
	"context"
	"encoding/binary"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/protocol"
)

// The tests run with the clock of synctest and on pipes, so that the timeouts of a switch take no
// real time.

// latency is how long a fake takes to respond. The clock advances only when all goroutines are
// blocked, so everything that preceded a request has taken effect when the fake handles it.
const latency = time.Millisecond

// cluster is a fake cluster with one broker.
type cluster struct {
	name string

	mu       *sync.Mutex // shared with the other cluster
	topics   map[string]*topic
	configs  map[string]string // of the broker
	groups   map[string]string // the state of each group
	readOnly map[string]bool   // resources that may not be altered; "" is the cluster
	// describable is the prefix of the topics that the client may describe.
	describable string
	// onAlter is called before a config of a topic is altered.
	onAlter func()
}

// topic is a topic with one partition.
type topic struct {
	id      byte
	epoch   int32 // of the leader
	start   int64
	end     int64
	endCode protocol.Code // the error of ListOffsets
	hidden  bool          // the client may not describe its configs

	state      string // branch.state
	source     *topic // the topic that it follows
	sourceCode protocol.Code
	openTxn    bool // keeps the broker from detaching it
}

func newCluster(name string, mu *sync.Mutex) *cluster {
	return &cluster{
		name: name, mu: mu, topics: map[string]*topic{}, configs: map[string]string{},
		groups: map[string]string{}, readOnly: map[string]bool{},
	}
}

func (c *cluster) addr() string { return c.name + ":9092" }

// dial returns a connection to the broker.
func (c *cluster) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	go c.serve(far)
	return near, nil
}

func (c *cluster) serve(nc net.Conn) {
	defer nc.Close()
	for {
		frame, err := readFrame(nc)
		if err != nil {
			return
		}
		h, body, err := protocol.ParseHeader(frame)
		if err != nil {
			return
		}
		req := protocol.NewRequest(h)
		if err := protocol.Decode(req, body, nil); err != nil {
			return
		}
		<-time.After(latency)
		out := protocol.AppendResponseHeader(make([]byte, 4), h.Key, h.Version, h.CorrelationID)
		out = c.respond(req).AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := nc.Write(out); err != nil {
			return
		}
	}
}

func readFrame(r io.Reader) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(r, frame)
	return frame, err
}

func (c *cluster) respond(req kmsg.Request) kmsg.Response {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.topics {
		if t.state == config.Detaching && t.end == t.source.end && t.sourceCode == protocol.None && !t.openTxn {
			t.state = ""
		}
	}
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for key, version := range map[kmsg.Key]int16{
			kmsg.ApiVersions: 4, kmsg.Metadata: 12, kmsg.ListOffsets: 8, kmsg.ListGroups: 4,
			kmsg.DescribeConfigs: 4, kmsg.IncrementalAlterConfigs: 1,
			kmsg.Produce: 9, // without it, franz-go sends requests that are not listed
		} {
			r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(key), MaxVersion: version})
		}
	case *kmsg.MetadataResponse:
		c.metadata(req.(*kmsg.MetadataRequest), r)
	case *kmsg.ListOffsetsResponse:
		c.listOffsets(req.(*kmsg.ListOffsetsRequest), r)
	case *kmsg.ListGroupsResponse:
		for group, state := range c.groups {
			r.Groups = append(r.Groups, kmsg.ListGroupsResponseGroup{Group: group, GroupState: state})
		}
	case *kmsg.DescribeConfigsResponse:
		c.describeConfigs(req.(*kmsg.DescribeConfigsRequest), r)
	case *kmsg.IncrementalAlterConfigsResponse:
		c.alterConfigs(req.(*kmsg.IncrementalAlterConfigsRequest), r)
	}
	return resp
}

func (c *cluster) metadata(q *kmsg.MetadataRequest, r *kmsg.MetadataResponse) {
	r.ClusterID = &c.name
	r.ControllerID = 1
	r.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: c.name, Port: 9092}}
	var names []string
	for _, t := range q.Topics {
		names = append(names, *t.Topic)
	}
	if q.Topics == nil {
		names = slices.Sorted(maps.Keys(c.topics))
	}
	for _, name := range names {
		m := kmsg.MetadataResponseTopic{Topic: &name, IsInternal: strings.HasPrefix(name, "__")}
		if !strings.HasPrefix(name, c.describable) {
			if q.Topics == nil {
				continue
			}
			m.ErrorCode = int16(protocol.TopicAuthorizationFailed)
		} else if t := c.topics[name]; t == nil {
			m.ErrorCode = int16(protocol.UnknownTopicOrPartition)
		} else {
			m.TopicID[0] = t.id
			m.Partitions = []kmsg.MetadataResponseTopicPartition{{Leader: 1, LeaderEpoch: t.epoch, Replicas: []int32{1}, ISR: []int32{1}}}
		}
		r.Topics = append(r.Topics, m)
	}
}

func (c *cluster) listOffsets(q *kmsg.ListOffsetsRequest, r *kmsg.ListOffsetsResponse) {
	for _, asked := range q.Topics {
		p := kmsg.NewListOffsetsResponseTopicPartition()
		switch t := c.topics[asked.Topic]; {
		case t == nil:
			p.ErrorCode = int16(protocol.UnknownTopicOrPartition)
		case asked.Partitions[0].Timestamp == -2:
			p.Offset = t.start
		case asked.Partitions[0].Timestamp != protocol.SourceEnd:
			if p.ErrorCode = int16(t.endCode); t.endCode == protocol.None {
				p.Offset = t.end
			}
		default:
			if p.ErrorCode = int16(t.sourceCode); t.sourceCode == protocol.None {
				p.Offset = t.source.end
			}
		}
		r.Topics = append(r.Topics, kmsg.ListOffsetsResponseTopic{
			Topic: asked.Topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{p},
		})
	}
}

func (c *cluster) describeConfigs(q *kmsg.DescribeConfigsRequest, r *kmsg.DescribeConfigsResponse) {
	for _, asked := range q.Resources {
		d := kmsg.DescribeConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName}
		var configs map[string]string
		switch t := c.topics[asked.ResourceName]; {
		case asked.ResourceType == kmsg.ConfigResourceTypeBroker:
			configs = c.configs
		case t == nil:
			d.ErrorCode = int16(protocol.UnknownTopicOrPartition)
		case t.hidden:
			d.ErrorCode = int16(protocol.TopicAuthorizationFailed)
		default:
			configs = map[string]string{config.FollowState: t.state}
		}
		for name, value := range configs {
			d.Configs = append(d.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value})
		}
		r.Resources = append(r.Resources, d)
	}
}

func (c *cluster) alterConfigs(q *kmsg.IncrementalAlterConfigsRequest, r *kmsg.IncrementalAlterConfigsResponse) {
	asked := q.Resources[0]
	r.Resources = []kmsg.IncrementalAlterConfigsResponseResource{
		{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName},
	}
	value := ""
	if v := asked.Configs[0].Value; v != nil {
		value = strings.Clone(*v)
	}
	switch {
	case c.readOnly[asked.ResourceName]:
		r.Resources[0].ErrorCode = int16(protocol.PolicyViolation)
	case q.ValidateOnly:
	case asked.ResourceType == kmsg.ConfigResourceTypeBroker:
		c.configs[asked.Configs[0].Name] = value
	default:
		if c.onAlter != nil {
			c.onAlter()
		}
		c.topics[asked.ResourceName].state = value
	}
}

// pair is a source and a standby that follows its topics a and b, and has all 10 records of each.
type pair struct {
	*testing.T
	source, standby *cluster
	out             strings.Builder
}

// withPair runs a test in a bubble of synctest.
func withPair(t *testing.T, test func(*pair)) {
	synctest.Test(t, func(t *testing.T) {
		mu := new(sync.Mutex)
		p := &pair{T: t, source: newCluster("source", mu), standby: newCluster("standby", mu)}
		p.standby.configs[config.Follow] = p.source.addr()
		p.addTopic("a")
		p.addTopic("b")
		test(p)
	})
}

// addTopic adds a topic to both clusters.
func (p *pair) addTopic(name string) {
	t := &topic{id: name[0], end: 10}
	p.source.topics[name] = t
	p.standby.topics[name] = &topic{id: t.id, end: t.end, state: config.Following, source: t}
}

// after changes the clusters after a time, unless the test has ended.
func (p *pair) after(d time.Duration, change func()) {
	timer := time.AfterFunc(d, func() {
		p.source.mu.Lock()
		defer p.source.mu.Unlock()
		change()
	})
	p.Cleanup(func() { timer.Stop() })
}

// wantStates compares branch.state of the standby's topics, in the order of their names.
func (p *pair) wantStates(want ...string) {
	p.Helper()
	p.standby.mu.Lock()
	defer p.standby.mu.Unlock()
	var got []string
	for _, name := range slices.Sorted(maps.Keys(p.standby.topics)) {
		got = append(got, p.standby.topics[name].state)
	}
	if !slices.Equal(got, want) {
		p.Errorf("the topics of the standby have the states %q, want %q", got, want)
	}
}

// wantFollows checks whether the standby follows new topics of the source.
func (p *pair) wantFollows(want bool) {
	p.Helper()
	p.standby.mu.Lock()
	defer p.standby.mu.Unlock()
	if got := p.standby.configs[config.Follow] != ""; got != want {
		p.Errorf("the standby follows new topics: %v, want %v", got, want)
	}
}

// wantError checks that err contains a text, or is nil if the text is empty.
func (p *pair) wantError(err error, text string) {
	p.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		p.Fatalf("got error %v, want %q", err, text)
	}
}

func (p *pair) wantOutput(text string) {
	p.Helper()
	if !strings.Contains(p.out.String(), text) {
		p.Errorf("the output lacks %q:\n%s", text, &p.out)
	}
}

// deadline returns a context that ends long after all timeouts of the package.
func (p *pair) deadline() context.Context {
	ctx, cancel := context.WithTimeout(p.Context(), 2*time.Minute)
	p.Cleanup(cancel)
	return ctx
}
