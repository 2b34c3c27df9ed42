package api

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// found formats a response in the same way for all versions.
func found(r *kmsg.FindCoordinatorResponse) (out []string) {
	if r.Version < 4 {
		return []string{fmt.Sprintf("%v %d %s:%d", protocol.Code(r.ErrorCode), r.NodeID, r.Host, r.Port)}
	}
	for _, c := range r.Coordinators {
		out = append(out, fmt.Sprintf("%v %d %s:%d", protocol.Code(c.ErrorCode), c.NodeID, c.Host, c.Port))
	}
	return out
}

func findOf(kind int8, keys ...string) *kmsg.FindCoordinatorRequest {
	q := kmsg.NewPtrFindCoordinatorRequest()
	q.CoordinatorType, q.CoordinatorKeys = kind, keys
	if len(keys) > 0 {
		q.CoordinatorKey = keys[0]
	}
	return q
}

func TestFindCoordinator(t *testing.T) {
	versions(t, 10, func(t *testing.T, v int16) {
		w, _ := groupWorld(t)
		w.auth.deny(acl.Describe, acl.Group, "denied")
		w.auth.deny(acl.Describe, acl.TransactionalID, "denied")
		txnsOf(w)
		ask := func(kind int8, keys ...string) []string {
			return found(call[*kmsg.FindCoordinatorResponse](w, v, findOf(kind, keys...)))
		}
		if got := ask(groupCoordinator, "g"); !slices.Equal(got, []string{"NONE 1 h1:9091"}) {
			t.Errorf("a group: got %q", got)
		}
		if got := ask(groupCoordinator, "denied"); !slices.Equal(got, []string{"GROUP_AUTHORIZATION_FAILED -1 :-1"}) {
			t.Errorf("a group without permission: got %q", got)
		}
		if v >= 1 {
			if got := ask(transactionCoordinator, "x"); !slices.Equal(got, []string{"NONE 1 h1:9091"}) {
				t.Errorf("a transactional id: got %q", got)
			}
			if got := ask(transactionCoordinator, "denied"); !slices.Equal(got, []string{"TRANSACTIONAL_ID_AUTHORIZATION_FAILED -1 :-1"}) {
				t.Errorf("a transactional id without permission: got %q", got)
			}
			if got := ask(shareCoordinator, "x"); !slices.Equal(got, []string{"INVALID_REQUEST -1 :-1"}) {
				t.Errorf("a share group: got %q", got)
			}
		}
		if v >= 4 {
			if got := ask(groupCoordinator, "a", "denied", "b"); !slices.Equal(got, []string{"NONE 1 h1:9091", "GROUP_AUTHORIZATION_FAILED -1 :-1", "NONE 1 h1:9091"}) {
				t.Errorf("three groups: got %q", got)
			}
			if got := ask(groupCoordinator); len(got) != 0 {
				t.Errorf("no groups: got %q", got)
			}
		}
	})
}

// Only brokers may look for the coordinators of share groups, whatever the keys are.
func TestFindShareCoordinatorNeedsClusterAction(t *testing.T) {
	w, _ := groupWorld(t)
	w.auth.deny(acl.ClusterAction, acl.Cluster, acl.ClusterName)
	got := found(call[*kmsg.FindCoordinatorResponse](w, 6, findOf(shareCoordinator, "x", "")))
	if want := "CLUSTER_AUTHORIZATION_FAILED -1 :-1"; !slices.Equal(got, []string{want, want}) {
		t.Errorf("got %q, want %q for each key", got, want)
	}
}

func TestFindCoordinatorElsewhere(t *testing.T) {
	w := newWorld(t)
	g := &fakeGroups{loading: true}
	w.s.Groups = g
	w.topic(offsetsTopic, []int32{2}, []int32{3}, []int32{1})
	ask := func(key string) string {
		return found(call[*kmsg.FindCoordinatorResponse](w, 4, findOf(groupCoordinator, key)))[0]
	}
	for key, want := range map[string]string{
		"c":  "NONE 2 h2:9092",                   // 99 % 3
		"d":  "COORDINATOR_NOT_AVAILABLE -1 :-1", // its broker is fenced
		"e":  "NONE 1 h1:9091",
		"\"": "COORDINATOR_NOT_AVAILABLE -1 :-1", // 34 % 3
	} {
		if got := ask(key); got != want {
			t.Errorf("group %q: got %q, want %q", key, got, want)
		}
	}
	if g.waited == 0 {
		t.Error("the response did not wait until this broker had loaded the group")
	}
	w.who.ListenerName = "EXTERNAL"
	if got := ask("c"); got != "COORDINATOR_NOT_AVAILABLE -1 :-1" {
		t.Errorf("a coordinator without the client's listener: got %q", got)
	}
}

func TestFindCoordinatorCreatesTheTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.s.Groups = &fakeGroups{}
		w.s.Config = settings(t, "auto.create.topics.enable=false", "offsets.topic.num.partitions=7")
		w.creates(nil)
		r := call[*kmsg.FindCoordinatorResponse](w, 4, findOf(groupCoordinator, "g"))
		if got := found(r); !slices.Equal(got, []string{"NONE 1 h1:9091"}) {
			t.Errorf("after the creation of the topic: got %q", got)
		}
		made := w.requests()[0].(*kmsg.CreateTopicsRequest).Topics[0]
		if made.Topic != offsetsTopic || made.NumPartitions != 7 || made.ReplicationFactor != 3 {
			t.Errorf("created %+v, want 7 partitions with 3 replicas", made)
		}
		w = newWorld(t)
		w.s.Groups = &fakeGroups{}
		if got := found(call[*kmsg.FindCoordinatorResponse](w, 4, findOf(groupCoordinator, "g"))); !slices.Equal(got, []string{"COORDINATOR_NOT_AVAILABLE -1 :-1"}) {
			t.Errorf("without a controller: got %q", got)
		}
	})
}

// With a single broker and no explicit factor, internal topics have one replica.
func TestInternalTopicsOfOne(t *testing.T) {
	w := newWorld(t)
	one := controller.NewImage()
	one, _, err := controller.Merge(one, []controller.Record{&controller.BootstrapRecord{ClusterID: testCluster},
		&controller.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: -1}}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	w.img = one
	for _, c := range []struct {
		set      string
		replicas int16
		minISR   string
	}{
		{"num.partitions=1", 1, "1"},
		{"transaction.state.log.replication.factor=2", 2, "2"},
		{"transaction.state.log.min.isr=3", 1, "3"},
		{"controller.quorum.voters=1@a:1,2@b:1,3@c:1", 3, "2"},
		{"controller.quorum.bootstrap.servers=a:1,b:1", 3, "2"},
	} {
		w.s.Config = settings(t, c.set, "process.roles=broker", "node.id=9", "controller.listener.names=C")
		made := w.s.defaultTopic("__transaction_state")
		minISR := ""
		for _, x := range made.Configs {
			if x.Name == "min.insync.replicas" {
				minISR = value(x.Value)
			}
		}
		if made.ReplicationFactor != c.replicas || minISR != c.minISR {
			t.Errorf("%s: got %d replicas and min.insync.replicas=%s, want %d and %s", c.set, made.ReplicationFactor, minISR, c.replicas, c.minISR)
		}
	}
}

// A topic that is created automatically gets this broker's defaults. Where this broker has none,
// the controller's defaults apply, as in Kafka.
func TestDefaultTopic(t *testing.T) {
	for _, test := range []struct {
		set                []string
		partitions, factor int
	}{
		{nil, -1, -1},
		{[]string{"num.partitions=5"}, 5, -1},
		{[]string{"num.partitions=5", "default.replication.factor=3"}, 5, 3},
	} {
		s := &Server{Config: settings(t, test.set...)}
		if made := s.defaultTopic("t"); int(made.NumPartitions) != test.partitions || int(made.ReplicationFactor) != test.factor {
			t.Errorf("%v: got %d partitions and %d replicas, want %d and %d", test.set, made.NumPartitions, made.ReplicationFactor, test.partitions, test.factor)
		}
	}
}
