package tenant

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

func asRefused(err error, to **filter.Refused) bool { return errors.As(err, to) }

func TestConfig(t *testing.T) {
	for prefix, ok := range map[string]bool{
		"team.": true, "a-": true, "A.b_": true, "": false, ".": false, "team": false, "te am.": false, "é.": false, strings.Repeat("x", 100) + ".": false,
	} {
		if _, err := New(Config{Prefix: prefix}); (err == nil) != ok {
			t.Errorf("%q: %v", prefix, err)
		}
	}
}

// A translated expression matches the same names of the tenant as the original, and no other names.
func TestRegex(t *testing.T) {
	f := newFilter(t)
	for text, want := range map[string]string{
		"orders":        "orders",
		"ord.*":         "orders ordinary",
		"^ord.*$":       "orders ordinary",
		"(^ord|^pay).*": "orders ordinary payments",
		`\Qorders`:      "orders",
		"(?i)ORDERS":    "orders",
		"x|.*":          "orders ordinary payments",
		`\Aorders\z`:    "orders",
		"orders|other":  "orders",
	} {
		w := prefixer{filter: f}
		sent := w.prefixRegex(text)
		if w.err != nil {
			t.Errorf("%s: %v", text, w.err)
			continue
		}
		re, err := regexp.Compile("^(?:" + sent + ")$")
		if err != nil {
			t.Errorf("%s became %s: %v", text, sent, err)
			continue
		}
		var found []string
		for _, name := range []string{"team.orders", "team.ordinary", "team.payments", "orders", "other", "teamXorders", "steam.orders", "other.orders"} {
			if re.MatchString(name) {
				found = append(found, strings.TrimPrefix(name, f.prefix))
			}
		}
		if got := strings.Join(found, " "); got != want {
			t.Errorf("%s became %s, which finds %s", text, sent, got)
		}
	}
	for _, bad := range []string{"x)|(?:.*", "(", "[", `\`} {
		w := prefixer{filter: f}
		var r *filter.Refused
		if w.prefixRegex(bad); !asRefused(w.err, &r) || r.Code != protocol.InvalidRegularExpression {
			t.Errorf("%s: %v", bad, w.err)
		}
	}
	if w := (prefixer{filter: f}); f.cutRegex(w.prefixRegex("ord.*")) != "ord.*" {
		t.Error("cutRegex does not reverse regex")
	}
}

func TestClean(t *testing.T) {
	f := newFilter(t)
	for text, want := range map[string]string{
		"Topic 'team.orders' already exists.": "Topic 'orders' already exists.",
		"team.a, team.b":                      "a, b",
		"The steam.engine of team.x":          "The steam.engine of x",
		"no name":                             "no name",
		"":                                    "",
	} {
		if got := f.cutFromText(text); got != want {
			t.Errorf("%q: %q", text, got)
		}
	}
}

// Names that Kafka refuses do not become valid by adding the prefix.
func TestBareNames(t *testing.T) {
	f := newFilter(t)
	for _, name := range []string{"", ".", ".."} {
		if got := (&prefixer{filter: f}).prefixName(filter.TopicName, name); got != name {
			t.Errorf("topic %q became %q", name, got)
		}
	}
	if got := (&prefixer{filter: f, key: 11}).prefixName(filter.GroupName, ""); got != "" {
		t.Errorf("the group of a member became %q", got)
	}
	if got := (&prefixer{filter: f, key: 8}).prefixName(filter.GroupName, ""); got != "team." {
		t.Errorf("the empty group name, which all tenants would share, became %q", got)
	}
}

func TestMembers(t *testing.T) {
	f := newFilter(t)
	rack := "r"
	put := func(name string) (string, bool) { return f.prefix + name, true }
	cut := func(name string) (string, bool) { return f.cutName(filter.TopicName, name) }
	for v := int16(0); v <= 3; v++ {
		m := kmsg.ConsumerMemberMetadata{Version: v, Topics: []string{"a", "b"}, UserData: []byte("data"), Generation: 7, Rack: &rack,
			OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "a", Partitions: []int32{1, 2}}, {Topic: "b"}}}
		b := append(m.AppendTo(nil), "of a later version"...)
		there := replaceMemberTopics(b, filter.Subscription, put)
		var got kmsg.ConsumerMemberMetadata
		if err := got.ReadFrom(there); err != nil || !slices.Equal(got.Topics, []string{"team.a", "team.b"}) || v >= 1 && got.OwnedPartitions[1].Topic != "team.b" {
			t.Errorf("v%d: %+v, %v", v, got, err)
		}
		if !bytes.Equal(replaceMemberTopics(there, filter.Subscription, cut), b) {
			t.Errorf("v%d: changed after a round trip", v)
		}
		for i := range b {
			replaceMemberTopics(b[:i], filter.Subscription, put)
		}
	}
	a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "a", Partitions: []int32{1}}}}
	b := a.AppendTo(nil)
	there := replaceMemberTopics(b, filter.Assignment, put)
	if !bytes.Contains(there, []byte("team.a")) || !bytes.Equal(replaceMemberTopics(there, filter.Assignment, cut), b) {
		t.Errorf("%q", there)
	}
	if foreign := replaceMemberTopics(b, filter.Assignment, cut); !bytes.Equal(foreign, b) {
		t.Errorf("data with names of another tenant became %q", foreign)
	}
}

// The name of each topic id is requested once. Topics of other tenants are refused as unknown.
func TestTopicIDs(t *testing.T) {
	f := newFilter(t)
	mine, theirs, nobodys := [16]byte{1}, [16]byte{2}, [16]byte{3}
	asked := 0
	cluster := func(q kmsg.Request) kmsg.Response {
		switch q := q.(type) {
		case *kmsg.MetadataRequest:
			asked++
			r := kmsg.NewPtrMetadataResponse()
			for _, t := range q.Topics {
				one := kmsg.MetadataResponseTopic{TopicID: t.TopicID, ErrorCode: int16(protocol.UnknownTopicID)}
				if name := map[[16]byte]string{mine: "team.a", theirs: "b"}[t.TopicID]; name != "" {
					one.Topic, one.ErrorCode = &name, 0
				}
				r.Topics = append(r.Topics, one)
			}
			return r
		case *kmsg.DeleteTopicsRequest:
			r := kmsg.NewPtrDeleteTopicsResponse()
			for _, t := range q.Topics {
				one := kmsg.DeleteTopicsResponseTopic{TopicID: t.TopicID, ErrorCode: int16(protocol.UnknownTopicID)}
				if t.TopicID == mine {
					one.ErrorCode = 0
				}
				if t.TopicID == theirs {
					panic("a topic of another tenant was deleted")
				}
				r.Topics = append(r.Topics, one)
			}
			return r
		}
		r := kmsg.NewPtrFetchResponse()
		r.SessionID = 5
		return r
	}
	for range 2 {
		q := kmsg.NewPtrDeleteTopicsRequest()
		q.Version = 6
		q.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: mine}, {TopicID: theirs}, {TopicID: nobodys}}
		r := exchange(t, f, q, cluster).(*kmsg.DeleteTopicsResponse)
		if r.Topics[0].ErrorCode != 0 || r.Topics[1].TopicID != theirs || r.Topics[1].ErrorCode != 100 || r.Topics[2].TopicID != nobodys {
			t.Errorf("%+v", r.Topics)
		}
	}
	if asked != 2 { // the second request is for the unknown topic id
		t.Errorf("topic names were requested %d times", asked)
	}
	fetch := func(session int32, ids ...[16]byte) *kmsg.FetchResponse {
		q := kmsg.NewPtrFetchRequest()
		q.Version, q.SessionID, q.SessionEpoch = 17, session, min(session, 1)
		for _, id := range ids {
			q.Topics = append(q.Topics, kmsg.FetchRequestTopic{TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{{Partition: 4}}})
		}
		return exchange(t, f, q, cluster).(*kmsg.FetchResponse)
	}
	if r := fetch(0, mine); r.SessionID != 5 {
		t.Errorf("%+v", r)
	}
	if r := fetch(0, mine, theirs); r.SessionID != 0 || r.Topics[0].Partitions[0].ErrorCode != 0 || r.Topics[1].TopicID != theirs || r.Topics[1].Partitions[0].ErrorCode != 100 {
		t.Errorf("%+v", r)
	}
	if r := fetch(9, theirs); r.ErrorCode != int16(protocol.FetchSessionIDNotFound) {
		t.Errorf("%+v", r)
	}
	// A list of all topics contains only those of the tenant, and does not mark ids of other
	// topics as owned.
	listed := [16]byte{9}
	all := exchange(t, f, kmsg.NewPtrMetadataRequest(), func(kmsg.Request) kmsg.Response {
		r := kmsg.NewPtrMetadataResponse()
		for id, name := range map[[16]byte]string{mine: "team.a", listed: "c"} {
			r.Topics = append(r.Topics, kmsg.MetadataResponseTopic{Topic: &name, TopicID: id})
		}
		return r
	}).(*kmsg.MetadataResponse)
	if len(all.Topics) != 1 || f.ownerOf(listed) == ownedByTenant {
		t.Errorf("topics %+v; the owner of the other topic id is %d", all.Topics, f.ownerOf(listed))
	}
	if x := (&filter.Exchange{}); f.prefixProduceStart(x, &protocol.ProduceStart{Topics: 1, TopicID: theirs}) || !f.prefixProduceStart(x, &protocol.ProduceStart{Topics: 1, TopicID: mine}) {
		t.Error("start judges the owner of a topic id incorrectly")
	}
}

// A request for all topics covers those of the tenant and no others.
func TestAllMeansOwn(t *testing.T) {
	f := newFilter(t)
	var sent kmsg.Request
	cluster := func(q kmsg.Request) kmsg.Response {
		if _, ok := q.(*kmsg.MetadataRequest); ok {
			r := kmsg.NewPtrMetadataResponse()
			for _, name := range []string{"team.a", "other"} {
				r.Topics = append(r.Topics, kmsg.MetadataResponseTopic{Topic: &name, Partitions: []kmsg.MetadataResponseTopicPartition{{Partition: 0}, {Partition: 1}}})
			}
			return r
		}
		sent = q
		return q.ResponseKind()
	}
	exchange(t, f, kmsg.NewPtrElectLeadersRequest(), cluster)
	if q := sent.(*kmsg.ElectLeadersRequest); len(q.Topics) != 1 || q.Topics[0].Topic != "team.a" || len(q.Topics[0].Partitions) != 2 {
		t.Errorf("%+v", q)
	}
	exchange(t, f, kmsg.NewPtrDescribeTopicPartitionsRequest(), cluster)
	if q := sent.(*kmsg.DescribeTopicPartitionsRequest); q.Cursor == nil || q.Cursor.Topic != "team.-" {
		t.Errorf("%+v", q.Cursor)
	}
}

// The broker writes to a group's dead-letter topic, so a tenant must not be able to specify a topic
// of another tenant.
func TestDeadLetterTopic(t *testing.T) {
	const group = kmsg.ConfigResourceTypeGroupConfig
	whole := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: group, ResourceName: "g",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: deadLetterTopicSetting, Value: new("dlq")}},
	}}}
	incremental := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: group, ResourceName: "g",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: deadLetterTopicSetting, Value: new("dlq")}},
	}}}
	for _, q := range []kmsg.Request{whole, incremental} {
		exchange(t, newFilter(t), q, kmsg.Request.ResponseKind)
		if sent := q.AppendTo(nil); !bytes.Contains(sent, []byte("team.dlq")) {
			t.Errorf("%T reaches the cluster as %q", q, sent)
		}
	}
	r := exchange(t, newFilter(t), &kmsg.DescribeConfigsRequest{}, func(kmsg.Request) kmsg.Response {
		return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{
			ResourceType: group, ResourceName: "team.g",
			Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: deadLetterTopicSetting, Value: new("team.dlq")}},
		}}}
	}).(*kmsg.DescribeConfigsResponse)
	if got := *r.Resources[0].Configs[0].Value; got != "dlq" {
		t.Errorf("the client sees the topic %q, want dlq", got)
	}
}
