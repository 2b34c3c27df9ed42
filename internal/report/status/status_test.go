package status

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/nodehealth"
)

// TestFindUnused has the features of a broker of an older version, on which a command for people
// may look too. Only features that an administrator can raise count.
func TestFindUnused(t *testing.T) {
	supported := func(name string, highest int16) kmsg.ApiVersionsResponseSupportedFeature {
		return kmsg.ApiVersionsResponseSupportedFeature{Name: name, MaxVersion: highest}
	}
	s := &Cluster{}
	s.findUnusedFeatures(&kmsg.ApiVersionsResponse{
		SupportedFeatures: []kmsg.ApiVersionsResponseSupportedFeature{
			supported("group.version", 1), supported("share.version", 2), supported("streams.version", 1),
			supported("kraft.version", 1), supported("weir.security.version", 1),
		},
		FinalizedFeatures: []kmsg.ApiVersionsResponseFinalizedFeature{
			{Name: "group.version", MaxVersionLevel: 1}, {Name: "share.version", MaxVersionLevel: 1},
		},
	})
	if want := []string{"share.version", "streams.version"}; !slices.Equal(s.Unused, want) {
		t.Errorf("got %q, want %q", s.Unused, want)
	}
}

// fakeBroker has the metadata of three live brokers and one partition that broker 3 leads.
type fakeBroker struct {
	leader int32
	survey *Survey // nil for a broker that makes none
}

func (f fakeBroker) Request(_ context.Context, q kmsg.Request) (kmsg.Response, error) {
	all := []int32{1, 2, 3}
	switch r := q.ResponseKind().(type) {
	case *kmsg.MetadataResponse:
		r.Topics = []kmsg.MetadataResponseTopic{{Topic: new("t"),
			Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 3, Replicas: all, ISR: all}}}}
		return r, nil
	case *kmsg.DescribeClusterResponse:
		for _, id := range all {
			r.Brokers = append(r.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: id})
		}
		return r, nil
	case *kmsg.DescribeQuorumResponse:
		if f.survey == nil && f.leader < 0 {
			return nil, context.DeadlineExceeded
		}
		p := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: f.leader}
		for _, id := range all {
			p.CurrentVoters = append(p.CurrentVoters, kmsg.DescribeQuorumResponseTopicPartitionReplicaState{ReplicaID: id})
		}
		r.Topics = []kmsg.DescribeQuorumResponseTopic{{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}}}
		if f.survey != nil {
			f.survey.AddTo(r)
		}
		return r, nil
	default:
		return r, nil
	}
}

// The ISR of fakeBroker's partition is complete, which alone proves nothing.
func TestCheckInSync(t *testing.T) {
	type reports = map[int32]*NodeReport
	well := reports{1: {}, 2: {}, 3: {}}
	offline := &Totals{Partitions: 1}
	Count(offline, Partition{Leader: -1, Replicas: []int32{4}, ISR: []int32{4}}, 0)
	for want, b := range map[string]fakeBroker{
		"<nil>":                 {1, nil},
		"no active controller":  {-1, nil},
		"stale metadata":        {1, &Survey{Nodes: well, Outdated: true}},
		"broker 3 is offline":   {1, &Survey{Nodes: reports{1: {}, 2: {}}}},
		"broker 3 is not ready": {1, &Survey{Nodes: reports{1: {}, 2: {}, 3: {NotReady: "starting"}}}},
		"1, of which 1 offline": {1, &Survey{Nodes: well, Totals: offline}},
	} {
		s, err := ReadFrom(t.Context(), b)
		if err != nil {
			t.Fatal(err)
		}
		if err := CheckInSync(s); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if CheckInSync(&Cluster{Members: []Member{{Broker: Alive, Health: Unknown, Replicas: 1, Lag: 3}}}) == nil {
		t.Error("a Kafka broker that has stopped fetching metadata counts as in sync")
	}
}

func TestCheckInSyncNeedsAllVoters(t *testing.T) {
	up, down := Member{Voter: true, Responds: new(true)}, Member{Voter: true, Responds: new(false)}
	observer := Member{Responds: new(true)}
	for i, c := range []struct {
		members []Member // without replicas, like dedicated controllers
		ok      bool
	}{
		{[]Member{up, up, up, {Responds: new(false)}}, true},
		{[]Member{up, up, down}, false},
		{[]Member{up, down}, false},
		{[]Member{up, down, down, observer, observer}, false},
	} {
		if err := CheckInSync(&Cluster{Members: c.members}); (err == nil) != c.ok {
			t.Errorf("case %d: got the error %v, want success: %v", i, err, c.ok)
		}
	}
}

func TestHealth(t *testing.T) {
	type reports = map[int32]*NodeReport
	well := &NodeReport{Version: "1.0"}
	hung := &NodeReport{Version: "1.1", NotReady: "the disk of /d is hung",
		Health: nodehealth.Report{Dirs: []nodehealth.Dir{{Path: "/d", State: nodehealth.Hung}}}}
	for name, c := range map[string]struct {
		broker                  fakeBroker
		members, warning, notes string
		troubled                int
	}{
		"a sick node and an old one": {
			broker:  fakeBroker{1, &Survey{Nodes: reports{1: well, 2: hung, 3: nil}}},
			members: "alive ok 0 ;alive unhealthy 0 the disk of /d is hung;alive unknown 1 ;",
			notes:   "Weir version: 1.0 on node 1; 1.1 on node 2; unknown on node 3. Health unknown for node 3:",
		},
		"no controller": {
			broker:   fakeBroker{-1, &Survey{Nodes: reports{1: well}}},
			members:  "alive ok 0 ;unreachable unhealthy 0 does not respond;unreachable unhealthy 0 does not respond;",
			warning:  "Voters: nodes 1, 2, 3. Responding: node 1. Start at least 1 of nodes 2, 3.",
			troubled: 1,
		},
		"a frozen broker that is not fenced yet": {
			broker:  fakeBroker{1, &Survey{Nodes: reports{1: well, 2: well}}},
			members: "alive ok 0 ;alive ok 0 ;unreachable unhealthy 1 does not respond;",
		},
		"stale metadata": {
			broker:  fakeBroker{2, &Survey{Nodes: reports{1: well, 2: well, 3: well}, Outdated: true}},
			members: "alive ok 0 ;alive ok 0 ;alive ok 1 ;",
			warning: "Query another broker.",
		},
		"Kafka": {
			broker:  fakeBroker{1, nil},
			members: "alive unknown 0 ;alive unknown 0 ;alive unknown 1 ;",
			notes:   "Health unknown for nodes 1, 2, 3:",
		},
		"Kafka without a controller": {
			broker:  fakeBroker{-1, nil},
			members: "unknown unknown 0 ;unknown unknown 0 ;unknown unknown 1 ;",
			warning: "start all nodes.",
		},
	} {
		s, err := ReadFrom(t.Context(), c.broker)
		if err != nil {
			t.Fatal(err)
		}
		members := ""
		for _, m := range s.Members {
			members += fmt.Sprintf("%s %s %d %s;", m.Broker, m.Health, m.Leads, m.Problem)
		}
		if members != c.members || len(s.Troubled) != c.troubled {
			t.Errorf("%s: members %q, under-replicated %v", name, members, s.Troubled)
		}
		if s.Stale != (c.warning != "") || !strings.HasSuffix(s.Warning(), c.warning) {
			t.Errorf("%s: warning %q", name, s.Warning())
		}
		if notes := strings.Join(s.Notes(), " "); !strings.HasPrefix(notes, c.notes) {
			t.Errorf("%s: notes %q", name, notes)
		}
	}
}
