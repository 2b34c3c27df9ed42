package api

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/testkit/testheap"
	"weir/protocol"
	"weir/security/acl"
)

// noRoom is a Room with a fixed number of bytes.
type noRoom int

var errNoRoom = errors.New("no room")

func (r noRoom) Reserve(bytes int) error {
	if bytes > int(r) {
		return errNoRoom
	}
	return nil
}

func (r noRoom) BeginRead() int32 { return int32(r) }
func (r noRoom) EndRead()         {}

// The response reserves memory for the requested partitions, or for those that are reassigned if the
// request names none.
func TestReassignmentsReserve(t *testing.T) {
	w := newWorld(t)
	id := w.topic("t", []int32{1}, []int32{1}, []int32{1})
	w.merge(&controller.PartitionRecord{TopicID: id, PartitionID: 3, Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1,
		Adding: []int32{2}, Directories: []protocol.UUID{{0: 1}, {0: 2}}})
	named := func(n int) []kmsg.ListPartitionReassignmentsRequestTopic {
		return []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "t", Partitions: make([]int32, n)}}
	}
	for _, x := range []struct {
		topics []kmsg.ListPartitionReassignmentsRequestTopic
		room   int
		want   error
	}{
		{nil, partitionCost, nil},
		{nil, partitionCost - 1, errNoRoom},
		{named(1), 2 * partitionCost, nil},
		{named(9), 10*partitionCost - 1, errNoRoom},
	} {
		q := kmsg.NewPtrListPartitionReassignmentsRequest()
		q.Topics = x.topics
		if _, err := listPartitionReassignments(w.s, &Call{Session: w.who, Room: noRoom(x.room)}, q); !errors.Is(err, x.want) {
			t.Errorf("%d topics and %d bytes of memory: got error %v, want %v", len(x.topics), x.room, err, x.want)
		}
	}
}

// The estimate for Metadata is close to twice the encoded size. The other half is enough for all
// that is needed to encode it.
func TestMetadataCost(t *testing.T) {
	testheap.Pin(t)
	for _, x := range []struct {
		name, partitions int
		replicas         []int32
	}{{20, 1, []int32{1}}, {20, 1, []int32{1, 2, 3}}, {20, 10, []int32{1, 2, 3}}, {200, 2, []int32{2, 1}}} {
		w := newWorld(t)
		for i := range 200 {
			w.topic(strconv.Itoa(1000+i)+strings.Repeat("x", x.name-4), slices.Repeat([][]int32{x.replicas}, x.partitions)...)
		}
		for _, v := range []int16{1, 8, 13} {
			q := kmsg.NewPtrMetadataRequest()
			q.Version = v
			c := &Call{Session: w.who}
			cost := newMetadataWork(w.s, c, q).estimateSize()
			buffer := make([]byte, 0, cost/2)
			var size int
			took := testheap.Allocated(func() {
				r, err := metadata(w.s, c, q)
				if err != nil {
					t.Fatal(err)
				}
				size = len(r.(kmsg.Response).AppendTo(buffer))
			}).Bytes
			if size > cost/2 || size < cost/4 {
				t.Errorf("%+v, version %d: the response has %d bytes, and the estimate is %d", x, v, size, cost)
			}
			if took > uint64(cost/2) {
				t.Errorf("%+v, version %d: encoding %d bytes took %d bytes of memory", x, v, size, took)
			}
		}
	}
}

// The estimate for DescribeConfigs is at least twice the encoded size, and not much more.
func TestDescribeConfigsCost(t *testing.T) {
	long := strings.Repeat("1:1,", 5000) + "1:1"
	for _, x := range []struct{ synonyms, docs, long bool }{{}, {synonyms: true}, {docs: true}, {true, true, false}, {true, true, true}} {
		w := newWorld(t)
		q := kmsg.NewPtrDescribeConfigsRequest()
		q.IncludeSynonyms, q.IncludeDocumentation = x.synonyms, x.docs
		for i := range 20 {
			name := fmt.Sprintf("%02d.name.of.usual.size", i)
			w.topic(name, []int32{1})
			w.set(controller.TopicConfig, name, "retention.ms", "86400000")
			if x.long {
				w.set(controller.TopicConfig, name, "leader.replication.throttled.replicas", long)
			}
			q.Resources = append(q.Resources, settingsOf(2, name))
		}
		for _, v := range []int16{1, 3, 4} {
			q.Version = v
			a, err := describeConfigs(w.s, &Call{Session: w.who}, q)
			if err != nil {
				t.Fatal(err)
			}
			size := len(a.(kmsg.Response).AppendTo(nil))
			if _, err := describeConfigs(w.s, &Call{Session: w.who, Room: noRoom(2 * size)}, q); err == nil {
				t.Errorf("%+v, version %d: %d bytes of memory are enough for a response of %d", x, v, 2*size, size)
			}
			if _, err := describeConfigs(w.s, &Call{Session: w.who, Room: noRoom(4 * size)}, q); err != nil {
				t.Errorf("%+v, version %d: %d bytes of memory are not enough for a response of %d", x, v, 4*size, size)
			}
		}
	}
}

// kafka-topics.sh --describe requests all settings of all topics at once.
func TestDescribeConfigsOfLargeCluster(t *testing.T) {
	w := newWorld(t)
	w.topic("a.name.of.usual.size", []int32{1})
	q := kmsg.NewPtrDescribeConfigsRequest()
	for range 15_000 {
		q.Resources = append(q.Resources, settingsOf(2, "a.name.of.usual.size"))
	}
	d := describer{s: w.s, img: w.s.Image()}
	if fit, err := d.reserve(&Call{}, q); fit < len(q.Resources) || err != nil {
		t.Errorf("%d of %d topics fit, error %v", fit, len(q.Resources), err)
	}
}

// The comment of the handler promises that so many topics fit.
func TestMetadataOfLargeCluster(t *testing.T) {
	p := &controller.Partition{Replicas: []int32{1, 2, 3}}
	topic := &controller.Topic{Name: "a name of usual size", Partitions: slices.Repeat([]*controller.Partition{p}, 10)}
	if n := 50_000 * costOf(topic); n > MaxAnswer {
		t.Errorf("the estimate for 50,000 topics is %d bytes, and the limit is %d", n, MaxAnswer)
	}
}

// Only topics that the client may describe, and logs of this broker, count towards the limit.
func TestOthersCostNothing(t *testing.T) {
	w := newWorld(t)
	mine := w.topic("mine", []int32{1})
	for i := range 100 {
		name := fmt.Sprint("other", i)
		w.topic(name, []int32{2})
		w.auth.deny(acl.Describe, acl.Topic, name)
	}
	c := &Call{Session: w.who, Room: noRoom(costOf(w.s.Image().Topic("mine")))}
	if _, err := metadata(w.s, c, kmsg.NewPtrMetadataRequest()); err != nil {
		t.Errorf("Metadata: %v", err)
	}
	w.s.Replicas = dirs{info: []partition.DirInfo{{Path: "/d", Logs: []partition.LogInfo{{ID: partition.ID{Topic: mine}}}}}}
	c.Room = noRoom(topicCost + partitionCost)
	if _, err := describeLogDirs(w.s, c, kmsg.NewPtrDescribeLogDirsRequest()); err != nil {
		t.Errorf("DescribeLogDirs: %v", err)
	}
}
