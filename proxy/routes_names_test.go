package proxy

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/apis"
)

// randomName returns a short name, so that names and prefixes often overlap.
func randomName(r *rand.Rand) string {
	b := make([]byte, 1+r.IntN(4))
	for i := range b {
		b[i] = "ab."[r.IntN(3)]
	}
	return string(b)
}

// Whatever the routes are, clients see each topic under one name, and each name leads to one topic.
func TestNamesAreUnique(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 1))
	accepted := 0
	for range 1000 {
		routes := make([]Route, 1+r.IntN(3))
		for i := range routes {
			for range 1 + r.IntN(2) {
				star := strings.Repeat("*", r.IntN(2))
				if r.IntN(2) == 0 {
					routes[i].Topics = append(routes[i].Topics, randomName(r)+star)
				} else {
					routes[i].Renamed = append(routes[i].Renamed, RenamedTopic{randomName(r) + star, randomName(r) + star})
				}
			}
		}
		names, err := newTopicNames(routes)
		if err != nil {
			continue
		}
		accepted++
		seen := map[string]string{}
		for range 50 {
			name := randomName(r)
			site, there := names.locate(name)
			if again, visible := names.clientName(site, there); !visible || again != name {
				t.Fatalf("%+v: %q is %q in cluster %d, which clients see as %q (%v)", routes, name, there, site, again, visible)
			}
			topic := fmt.Sprint(site, there)
			if other, ok := seen[topic]; ok && other != name {
				t.Fatalf("%+v: %q and %q are the same topic", routes, name, other)
			}
			seen[topic] = name
			// A topic that clients see leads back to itself.
			for site := range len(routes) + 1 {
				client, visible := names.clientName(site, name)
				if owner, there := names.locate(client); visible && (owner != site || there != name) {
					t.Fatalf("%+v: topic %q of cluster %d is %q, which is in %d", routes, name, site, client, owner)
				}
			}
		}
	}
	if accepted < 200 {
		t.Errorf("only %d routes were accepted", accepted)
	}
}

// The longest prefix decides, and a full name decides over prefixes. Internal topics stay at home.
func TestLocate(t *testing.T) {
	names, err := newTopicNames([]Route{
		{Topics: []string{"*", "a.b.c"}}, {Topics: []string{"a.*"}, Renamed: []RenamedTopic{{"a.b.*", "x-*"}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"z": "1 z", "a": "1 a", "a.": "2 a.", "a.z": "2 a.z", "a.b.c": "1 a.b.c", "a.b.d": "2 x-d",
		"__consumer_offsets": "0 __consumer_offsets", "": "1 ",
	} {
		site, there := names.locate(name)
		if got := fmt.Sprint(site, " ", there); got != want {
			t.Errorf("%q: %s, want %s", name, got, want)
		}
	}
	for _, hidden := range []string{"a.b.c", "a.b.d", "x-c", "z", "__consumer_offsets"} {
		if name, visible := names.clientName(2, hidden); visible {
			t.Errorf("clients see %s as %s", hidden, name)
		}
	}
}

// notAcrossSites holds the API keys with topics that only the home answers, without a check: the
// topics in their responses are those of the home.
var notAcrossSites = []kmsg.Key{
	kmsg.DescribeTransactions, kmsg.ConsumerGroupDescribe, kmsg.ShareGroupDescribe, kmsg.StreamsGroupDescribe,
	kmsg.DescribeShareGroupOffsets,         // for topics elsewhere the home has no offsets
	kmsg.ShareFetch, kmsg.ShareAcknowledge, // share groups have only topics of the home
	kmsg.DescribeTopicPartitions, // hidden
	// Brokers send these to each other.
	kmsg.InitializeShareGroupState, kmsg.ReadShareGroupState, kmsg.WriteShareGroupState,
	kmsg.DeleteShareGroupState, kmsg.ReadShareGroupStateSummary,
	kmsg.StreamsGroupTopologyDescriptionUpdate, // for a group that the home has accepted
}

// numbers are the int32 fields that contain no broker ids.
var numbers = strings.Fields(`ThrottleMillis Partition Partitions TimeoutMillis LeaderEpoch Port NumPartitions
	AuthorizedOperations CurrentLeaderEpoch ControllerID ControllerEpoch MaxWaitMillis MinBytes MaxBytes SessionID SessionEpoch
	PartitionMaxBytes LastFetchedEpoch Generation MemberEpoch Epoch ReplicaID Count CoordinatorEpoch ProducerEpoch
	LastSequence TransactionVersion RelativeOffset ID MaxNumOffsets`)

// Every API key with topics is either split between the clusters or left to the home on purpose,
// and the broker ids of every message that other clusters answer are known.
func TestRoutedMessages(t *testing.T) {
	for _, api := range protocol.APIs {
		key := kmsg.Key(api.Key)
		if api.Listeners&protocol.OnBroker == 0 {
			continue
		}
		row := apis.Lookup(api.Key)
		known := row.BoundTo != apis.Nothing || row.AnsweredElsewhere() || slices.Contains(notAcrossSites, key)
		if filter.HasTopics(api.Key) && !known {
			t.Errorf("%s has topics: which clusters answer it?", api.Name)
		}
		if !row.AnsweredElsewhere() {
			continue
		}
		for _, message := range []any{kmsg.RequestForKey(api.Key), kmsg.ResponseForKey(api.Key)} {
			eachNumber(reflect.TypeOf(message), func(field string) {
				if brokerFields[field] == slices.Contains(numbers, field) {
					t.Errorf("%T: is %s the id of a broker?", message, field)
				}
			})
		}
	}
}

// eachNumber calls fn with the name of each field in a message that could contain broker ids.
func eachNumber(of reflect.Type, fn func(string)) {
	for of.Kind() == reflect.Pointer || of.Kind() == reflect.Slice {
		of = of.Elem()
	}
	if of.Kind() != reflect.Struct {
		return
	}
	for i := range of.NumField() {
		f := of.Field(i)
		if f.Type == reflect.TypeFor[int32]() || f.Type == reflect.TypeFor[[]int32]() {
			fn(f.Name)
			continue
		}
		eachNumber(f.Type, fn)
	}
}
