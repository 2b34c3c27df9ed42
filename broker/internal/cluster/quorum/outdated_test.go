package quorum

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"weir/controller"
	"weir/controller/raft"
)

// A node without all metadata counts as outdated before a session timeout has passed, but not if it
// was only suspended or cut off, and receives what it lacks at once.
func TestAge(t *testing.T) {
	const session = 9 * time.Second
	at := func(s float64) time.Time { return time.Unix(1000, 0).Add(time.Duration(s * float64(time.Second))) }
	a := newAge(session, at(0))
	if a.note(at(1), at(1.1), true) || a.outdated {
		t.Error("a node with all metadata is outdated")
	}
	for now := 3.0; !a.outdated; now += 0.2 {
		if changed := a.note(at(now), at(now+0.1), false); changed != a.outdated {
			t.Errorf("changed: %v; outdated: %v", changed, a.outdated)
		}
		if now > 9 {
			t.Fatal("the node is not outdated after a session timeout")
		}
		if a.outdated && now < 6 {
			t.Errorf("outdated after %v s", now)
		}
	}
	if !a.note(at(9), at(9.1), true) || a.outdated {
		t.Error("the node is still outdated when it has all metadata")
	}
	if a.note(at(100), at(100.1), false) || a.note(at(100.2), at(100.3), false) || a.outdated {
		t.Error("a suspended process is outdated at once")
	}
}

// A node that does not reach the active controller compares itself with the nodes that do. If it
// reaches no node, it is cut off, unless the others have ended.
func TestIsCurrent(t *testing.T) {
	img, _, err := controller.Merge(controller.NewImage(), []controller.Record{
		&controller.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: 1, Fenced: true}, &controller.RegisterBrokerRecord{BrokerID: 2, BrokerEpoch: 2, Fenced: true}, &controller.RegisterBrokerRecord{BrokerID: 3, BrokerEpoch: 3, Fenced: true},
	}, 3, 1)
	if err != nil {
		t.Fatal(err)
	}
	fenced := img
	serving, _, err := controller.Merge(img, []controller.Record{
		&controller.BrokerRegistrationChangeRecord{BrokerID: 1, BrokerEpoch: 1, Fenced: -1}, &controller.BrokerRegistrationChangeRecord{BrokerID: 2, BrokerEpoch: 2, Fenced: -1},
		&controller.BrokerRegistrationChangeRecord{BrokerID: 3, BrokerEpoch: 3, Fenced: -1},
	}, 4, 1)
	if err != nil {
		t.Fatal(err)
	}
	oneFenced, _, err := controller.Merge(serving, []controller.Record{&controller.BrokerRegistrationChangeRecord{BrokerID: 2, BrokerEpoch: 2, Fenced: 1}}, 5, 1)
	if err != nil {
		t.Fatal(err)
	}
	silent, ended := context.DeadlineExceeded, &net.OpError{Err: syscall.ECONNREFUSED}
	answer := func(id int32, st nodeStatus, err error) report {
		return report{Server: raft.Server{ID: id, Voter: true}, nodeStatus: st, err: err}
	}
	for name, c := range map[string]struct {
		img    *controller.Image
		second report
		third  report
		want   bool
	}{
		"another node has more":              {serving, answer(2, nodeStatus{Led: true, Applied: 8}, nil), answer(3, nodeStatus{}, silent), false},
		"another node has the same":          {serving, answer(2, nodeStatus{Led: true, Applied: 7}, nil), answer(3, nodeStatus{}, silent), true},
		"no active controller":               {serving, answer(2, nodeStatus{Applied: 8}, nil), answer(3, nodeStatus{}, silent), true},
		"cut off":                            {serving, answer(2, nodeStatus{}, silent), answer(3, nodeStatus{}, errors.New("no route to host")), false},
		"the others have ended":              {serving, answer(2, nodeStatus{}, ended), answer(3, nodeStatus{}, ended), true},
		"one has ended":                      {serving, answer(2, nodeStatus{}, ended), answer(3, nodeStatus{}, silent), true},
		"one was fenced before":              {oneFenced, answer(2, nodeStatus{}, silent), answer(3, nodeStatus{}, silent), true},
		"no other broker could serve before": {fenced, answer(2, nodeStatus{}, silent), answer(3, nodeStatus{}, silent), true},
	} {
		if got := isCurrent(7, []report{c.second, c.third}, c.img, 1); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestCompareWithLeader(t *testing.T) {
	for name, test := range map[string]struct {
		leader                nodeStatus
		hung, current, urgent bool
	}{
		"only this disk hangs":          {nodeStatus{Applied: 2, Prompt: true}, true, false, true},
		"the leader's is slow":          {nodeStatus{Applied: 2}, true, false, false},
		"both hang":                     {nodeStatus{Applied: 2, Stalled: true}, true, true, false},
		"only the leader's hangs":       {nodeStatus{Applied: 2, Stalled: true}, false, false, false},
		"applied, but cannot be served": {nodeStatus{Applied: 1, Prompt: true}, true, false, true},
		"applied":                       {nodeStatus{Applied: 1, Prompt: true}, false, true, false},
	} {
		if current, urgent := compareWithLeader(test.leader, 1, test.hung, true); current != test.current || urgent != test.urgent {
			t.Errorf("%s: current %v, urgent %v", name, current, urgent)
		}
	}
}
