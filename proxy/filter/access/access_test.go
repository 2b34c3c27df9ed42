package access

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

func TestAccess(t *testing.T) {
	f, err := New(Config{Rules: []Rule{
		{Allow: true, Keys: []string{"Produce"}, Clients: []string{"writer-*"}},
		{Keys: []string{"Produce", "CreateTopics"}, Clients: []string{"*"}},
		{Keys: []string{"DeleteTopics"}},
		{Clients: []string{"bad"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	chain := filter.NewChain(f)
	for _, test := range []struct {
		key    int16
		client string
		want   bool
	}{
		{0, "writer-1", true}, {0, "writer", false}, {0, "", false}, {19, "writer-1", false}, {20, "x", false},
		{1, "x", true}, {1, "bad", false}, {0, "writer-a/b", true}, {19, "a/b", false}, {18, "bad", true}, {17, "bad", true}, {1, "bad2", true},
	} {
		x := &filter.Exchange{Key: test.key, ClientID: test.client}
		chain.Begin(x)
		if err := x.Before(); (err == nil) != test.want {
			t.Errorf("%+v: %v", test, err)
		}
	}
	for key, told := range map[int16]bool{0: true, 1: true, 20: false, 18: true} {
		if a, _ := protocol.Lookup(key); (chain.Limit(a) >= 0) != told {
			t.Errorf("key %d: ApiVersions offers up to version %d", key, chain.Limit(a))
		}
	}
	readers, err := New(Config{Rules: []Rule{{Keys: []string{"Produce"}}}})
	if err != nil {
		t.Fatal(err)
	}
	if a, _ := protocol.Lookup(0); filter.NewChain(readers).Limit(a) != a.Max {
		t.Error("ApiVersions hides Produce, so librdkafka cannot consume")
	}
	for _, bad := range []Config{{}, {Rules: []Rule{{Keys: []string{"Prodice"}}}}, {Rules: []Rule{{Clients: []string{"["}}}}} {
		if _, err := New(bad); err == nil {
			t.Errorf("%+v is accepted", bad)
		}
	}
}

// Single topics are denied by name and by id, and left out of lists. The rest of the request is
// processed.
func TestTopics(t *testing.T) {
	f, err := New(Config{Rules: []Rule{{Allow: true, Topics: []string{"secret.shared"}}, {Topics: []string{"secret.*"}}}})
	if err != nil {
		t.Fatal(err)
	}
	chain := filter.NewChain(f)
	ids := map[[16]byte]string{{1}: "open", {2}: "secret.a"}
	metadata := func(q *kmsg.MetadataRequest) *kmsg.MetadataResponse {
		r := kmsg.NewPtrMetadataResponse()
		if q.Topics == nil {
			for _, name := range []string{"open", "secret.a", "secret.shared"} {
				r.Topics = append(r.Topics, kmsg.MetadataResponseTopic{Topic: &name})
			}
		}
		for _, one := range q.Topics {
			if one.Topic != nil && strings.Contains(*one.Topic, "/") {
				r.Topics = append(r.Topics, kmsg.MetadataResponseTopic{Topic: one.Topic, ErrorCode: 17})
			} else if name := ids[one.TopicID]; name != "" {
				r.Topics = append(r.Topics, kmsg.MetadataResponseTopic{Topic: &name, TopicID: one.TopicID})
			} else {
				r.Topics = append(r.Topics, kmsg.MetadataResponseTopic{Topic: one.Topic, TopicID: one.TopicID})
			}
		}
		return r
	}
	exchange := func(req kmsg.Request, answer func() kmsg.Response) kmsg.Response {
		t.Helper()
		x := &filter.Exchange{Key: req.Key(), Version: req.GetVersion(), Asker: func(q kmsg.Request) (kmsg.Response, error) { return metadata(q.(*kmsg.MetadataRequest)), nil }}
		chain.Begin(x)
		if err := x.Before(); err != nil {
			t.Fatal(err)
		}
		resp, err := x.Request(req)
		if err != nil {
			t.Fatal(err)
		}
		if resp == nil {
			resp = answer()
		}
		if err := x.Response(resp); err != nil {
			t.Fatal(err)
		}
		return resp
	}
	name := func(s string) *string { return &s }
	q := kmsg.NewPtrMetadataRequest()
	r := exchange(q, func() kmsg.Response { return metadata(q) }).(*kmsg.MetadataResponse)
	if len(r.Topics) != 2 || *r.Topics[1].Topic != "secret.shared" {
		t.Errorf("all topics: %+v", r.Topics)
	}
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: name("secret.a")}, {Topic: name("open")}}
	r = exchange(q, func() kmsg.Response { return metadata(q) }).(*kmsg.MetadataResponse)
	if len(r.Topics) != 2 || *r.Topics[0].Topic != "secret.a" || r.Topics[0].ErrorCode != 29 || r.Topics[1].ErrorCode != 0 {
		t.Errorf("two topics: %+v", r.Topics)
	}
	p := kmsg.NewPtrProduceRequest()
	p.Version = 13
	p.Topics = []kmsg.ProduceRequestTopic{{TopicID: [16]byte{1}}, {TopicID: [16]byte{2}}}
	made := exchange(p, func() kmsg.Response {
		r := kmsg.NewPtrProduceResponse()
		for _, one := range p.Topics {
			if ids[one.TopicID] == "secret.a" {
				t.Error("the cluster got records for a denied topic")
			}
			r.Topics = append(r.Topics, kmsg.ProduceResponseTopic{TopicID: one.TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{{}}})
		}
		return r
	}).(*kmsg.ProduceResponse)
	if made.Topics[0].Partitions[0].ErrorCode != 0 || made.Topics[1].TopicID != [16]byte{2} || made.Topics[1].Partitions[0].ErrorCode != 29 {
		t.Errorf("%+v", made.Topics)
	}
	g := kmsg.NewPtrFetchRequest()
	g.Version = 12
	g.Topics = []kmsg.FetchRequestTopic{{Topic: "open", Partitions: []kmsg.FetchRequestTopicPartition{{}}}, {Topic: "secret.a", Partitions: []kmsg.FetchRequestTopicPartition{{}}}}
	got := exchange(g, func() kmsg.Response {
		t.Error("the cluster got a Fetch for a denied topic")
		return kmsg.NewPtrFetchResponse()
	}).(*kmsg.FetchResponse)
	if got.Topics[0].Partitions[0].ErrorCode != 0 || got.Topics[1].Partitions[0].ErrorCode != 29 {
		t.Errorf("%+v", got.Topics)
	}
	x := &filter.Exchange{Key: 68, Version: 1}
	chain.Begin(x)
	h := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	h.SubscribedTopicNames = []string{"secret.a"}
	if _, err := x.Request(h); err == nil {
		t.Error("a group member could subscribe to a denied topic")
	}
}

// The first rule that holds for the user decides. Unknown users get only what all users get.
func TestUsers(t *testing.T) {
	f, err := New(Config{Rules: []Rule{
		{Allow: true, Keys: []string{"Produce"}, Users: filter.Users{"ann"}},
		{Keys: []string{"Fetch"}, Users: filter.Users{"bob"}},
		{Keys: []string{"Produce"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	chain := filter.NewChain(f)
	for _, c := range []struct {
		user           string
		produces, read bool
	}{{"ann", true, true}, {"bob", false, false}, {"BOB", false, false}, {"carl", false, true}, {"", false, false}} {
		for key, want := range map[kmsg.Key]bool{kmsg.Produce: c.produces, kmsg.Fetch: c.read} {
			x := &filter.Exchange{Key: int16(key)}
			x.Client.Identify(filter.Identity{User: c.user})
			chain.Begin(x)
			if err := x.Before(); (err == nil) != want {
				t.Errorf("%s of %q: %v", key.Name(), c.user, err)
			}
		}
	}
	if a, _ := protocol.Lookup(int16(kmsg.Fetch)); chain.Limit(a) < 0 {
		t.Error("ApiVersions hides Fetch from all users")
	}
}

// beginWithSecrets starts an exchange with a filter that denies the topics secret.*.
func beginWithSecrets(t *testing.T, key kmsg.Key) *filter.Exchange {
	t.Helper()
	f, err := New(Config{Rules: []Rule{{Topics: []string{"secret.*"}}}})
	if err != nil {
		t.Fatal(err)
	}
	x := &filter.Exchange{Key: int16(key), Version: kmsg.RequestForKey(int16(key)).MaxVersion()}
	filter.NewChain(f).Begin(x)
	return x
}

// Only a Produce request for a topic that is known to be allowed passes without being decoded. An
// id that the filter has not resolved yet may belong to a denied topic.
func TestProduceStart(t *testing.T) {
	for name, c := range map[string]struct {
		start  protocol.ProduceStart
		passes bool
	}{
		"an allowed name": {protocol.ProduceStart{Topics: 1, Topic: []byte("open")}, true},
		"a denied name":   {protocol.ProduceStart{Topics: 1, Topic: []byte("secret.a")}, false},
		"an unknown id":   {protocol.ProduceStart{Topics: 1, TopicID: [16]byte{2}}, false},
	} {
		if passes, err := beginWithSecrets(t, kmsg.Produce).Start(&c.start); err != nil || passes != c.passes {
			t.Errorf("%s: passes is %v, error %v", name, passes, err)
		}
	}
}

// Responses to heartbeats have no error code for a topic, so the whole request is rejected.
func TestSubscriptionToDeniedTopic(t *testing.T) {
	for topic, isDenied := range map[string]bool{"open": false, "secret.a": true} {
		for _, q := range []kmsg.Request{
			&kmsg.ConsumerGroupHeartbeatRequest{SubscribedTopicNames: []string{"open", topic}},
			&kmsg.ShareGroupHeartbeatRequest{SubscribedTopicNames: []string{"open", topic}},
			&kmsg.StreamsGroupHeartbeatRequest{Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
				Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SourceTopics: []string{topic}}},
			}},
		} {
			_, err := beginWithSecrets(t, kmsg.Key(q.Key())).Request(q)
			r, rejected := errors.AsType[*filter.Refused](err)
			if rejected != isDenied || rejected && r.Code != protocol.TopicAuthorizationFailed {
				t.Errorf("%T with topic %s: %v", q, topic, err)
			}
		}
	}
}

func TestDenyingFetchDeniesShareFetch(t *testing.T) {
	fetch, share := []string{"Fetch"}, []string{"ShareFetch"}
	for _, test := range []struct {
		rules        []Rule
		fetch, share verdict
	}{
		{[]Rule{{Keys: fetch}}, denied, denied},
		{[]Rule{{Keys: share}}, allowed, denied},
		{[]Rule{{Allow: true, Keys: share}, {Keys: fetch}}, denied, allowed},
		{[]Rule{{Keys: fetch}, {Allow: true, Keys: share}}, denied, denied},
		{[]Rule{{Allow: true, Keys: fetch}, {Keys: fetch}}, allowed, denied},
		{[]Rule{{Allow: true, Keys: fetch}, {}}, allowed, denied},
	} {
		f, err := New(Config{Rules: test.rules})
		if err != nil {
			t.Fatal(err)
		}
		for key, want := range map[kmsg.Key]verdict{kmsg.Fetch: test.fetch, kmsg.ShareFetch: test.share} {
			if got := f.decide(&filter.Exchange{Key: int16(key)}, nil); got != want {
				t.Errorf("%+v: the verdict on %s is %d, want %d", test.rules, key.Name(), got, want)
			}
		}
	}
}
