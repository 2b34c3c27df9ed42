package findings

import (
	"testing"
	"time"
)

// groupScene has a group with one member, on a broker that also leads the partition.
type groupScene struct {
	*scene
	group  Group
	answer Answer
	// hasRecords is false if only markers and aborted records are unread.
	hasRecords bool
	answers    map[Question]Answer // of the last round
}

func newGroupScene(t *testing.T, committed, end int64) *groupScene {
	member := Member{Client: rdClient, IsConnected: true, Topics: []string{"orders"}, Assigned: []Assignment{{orders, committed}}}
	return &groupScene{newScene(t), Group{"billing", true, []Member{member}, 1}, Answer{End: end}, true, nil}
}

func (s *groupScene) commit(offset int64) { s.group.Members[0].Assigned[0].Committed = offset }

// run evaluates the group for a while, in which the log grows by perRound records in each round.
func (s *groupScene) run(d time.Duration, perRound int64) (again bool) {
	for end := s.now.Add(d); s.now.Before(end); {
		s.pass(s.times.Interval())
		s.answer.End += perRound
		groups, answers := []Group{s.group}, map[Question]Answer{}
		for _, q := range s.Questions(s.now, groups) {
			a := s.answer
			if a.Probed, a.Reading = -1, s.ReadingOf(s.now, q.Reader); s.hasRecords {
				a.Probed = q.ProbeFrom
			}
			a.Repeat = s.RepeatOf(s.now, q.Reader)
			answers[q] = a
		}
		again, s.answers = s.EvaluateGroups(s.now, groups, answers), answers
	}
	return again
}

func TestStuckOffset(t *testing.T) {
	s := newGroupScene(t, 5, 5)
	s.run(time.Minute, 1)
	s.want()
	s.run(15*time.Second, 1)
	s.want("notice stuck-offset", "stayed at 5", "grown to 15", "orders --partition 0 --offset 5")
	s.group.Members[0].IsConnected = false // it has crashed at the record
	if s.run(time.Minute, 1) {
		t.Error("a timer runs without clients")
	}
	s.want()
	s.group.Members[0].IsConnected = true
	s.run(time.Second, 1)
	s.want("stuck-offset")
	if n := len(s.TakeNew()); n != 1 {
		t.Errorf("%d findings are new, want 1", n)
	}
	s.commit(6)
	s.run(time.Second, 1)
	s.want()
}

func TestOffsetsThatAreNotStuck(t *testing.T) {
	for name, run := range map[string]func(s *groupScene){
		"a commit each minute": func(s *groupScene) {
			for range 5 {
				s.run(time.Minute, 1)
				s.commit(s.answer.End)
			}
		},
		"a record after an idle hour behind a marker": func(s *groupScene) {
			s.answer.End++
			s.run(time.Second, 0)
			s.hasRecords = false
			s.run(time.Hour, 0)
			s.hasRecords = true
			s.run(20*time.Second, 1)
		},
		"aborted transactions": func(s *groupScene) { s.hasRecords = false; s.run(time.Hour, 2) },
		"no commits at all":    func(s *groupScene) { s.commit(-1); s.run(time.Hour, 1) },
		"a dead member":        func(s *groupScene) { s.group.Members[0].IsConnected = false; s.run(time.Hour, 1) },
		"a sleeping laptop":    func(s *groupScene) { s.run(15*time.Second, 1); s.pass(time.Hour); s.run(10*time.Second, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newGroupScene(t, 5, 5)
			if run(s); len(s.TakeNew()) > 0 {
				t.Error("there was a finding")
			}
		})
	}
}

func TestStartsAtEnd(t *testing.T) {
	who := NewReader(rdClient, orders)
	const earliest = -1
	type step struct {
		isLookup bool
		offset   int64
		pause    time.Duration
	}
	lookUp := func(offset int64) step { return step{isLookup: true, offset: offset} }
	fetch := func(offset int64) step { return step{offset: offset} }
	for name, c := range map[string]struct {
		committed int64
		steps     []step
		want      []string
	}{
		"latest":                         {-1, []step{lookUp(10), fetch(10), fetch(12)}, []string{"notice starts-at-end", "skipped up to 8 records"}},
		"both ends first, as sarama":     {-1, []step{lookUp(earliest), lookUp(10), fetch(10)}, []string{"skipped up to 8 records"}},
		"earliest, then the end offsets": {-1, []step{lookUp(earliest), fetch(2), lookUp(10), fetch(10)}, nil},
		"no records, then the end":       {-1, []step{lookUp(2), fetch(2), lookUp(10), fetch(10)}, nil},
		"two groups with one client id":  {-1, []step{lookUp(10), fetch(10), lookUp(earliest), fetch(2)}, nil},
		"the other group comes late":     {-1, []step{lookUp(10), fetch(10), {pause: WatchFor}, lookUp(earliest), fetch(2)}, nil},
		"a tool that does not fetch":     {-1, []step{lookUp(10)}, nil},
		"a seek to a time":               {-1, []step{lookUp(earliest), fetch(7)}, nil},
		"a group that has caught up":     {10, []step{lookUp(10), fetch(10)}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newGroupScene(t, c.committed, 12)
			s.answer.Start = 2
			s.NoteOffsetFetch(s.now, "billing", rdClient, 1, orders, c.committed)
			for _, x := range c.steps {
				if s.pass(time.Millisecond + x.pause); x.isLookup {
					s.NoteLookup(s.now, who, x.offset)
				} else if x.pause == 0 {
					s.NoteFetch(s.now, who, x.offset)
				}
			}
			s.run(time.Minute, 0)
			s.want(c.want...)
		})
	}
}

func TestRetentionLoss(t *testing.T) {
	who := NewReader(rdClient, orders)
	s := newGroupScene(t, 5, 100)
	s.run(time.Second, 0)
	s.answer.Expired = 50 // the consumer has read these, and has not committed yet
	s.run(time.Minute, 0)
	s.commit(50)
	s.run(time.Hour, 0)
	s.want()
	s.NoteLoss(s.now, who, 20, 50) // another group
	s.run(time.Second, 0)
	s.want()
	s.answer.Expired = 70
	s.NoteLoss(s.now, who, 60, 70)
	s.commit(100)
	s.run(time.Minute, 0)
	s.want("warning retention-loss", `group "billing", topic "orders"`, "10 records")

	s = newGroupScene(t, 5, 100) // a paused consumer does not fetch
	s.answer.Expired = 6
	s.run(time.Hour, 0)
	s.want()
	s.answer.Expired = 30
	s.run(2*time.Minute, 0)
	s.want("25 records")
	s.NoteLoss(s.now, who, 5, 40)
	s.run(time.Second, 0)
	s.want("35 records")
	s.ForgetGroup("billing")
	s.want()
}

func TestUnevenMembers(t *testing.T) {
	s := newGroupScene(t, -1, 0)
	s.group.Members = append(s.group.Members, Member{ID: "sarama-91c2", Client: Client{ID: "sarama"}, IsConnected: true, Topics: []string{"orders"}})
	s.run(time.Second, 0)
	s.want()
	s.run(time.Second, 0)
	s.want("notice uneven-members", "1 of 2 members", "1 partition.", "NewConsumerGroup")
	s.group.IsStable = false
	s.run(time.Minute, 0)
	s.want()
	s.group.IsStable = true
	other := &s.group.Members[1]
	other.Topics, other.Assigned = []string{"orders", "refunds"}, []Assignment{{Partition{"refunds", 0}, -1}}
	s.run(time.Minute, 0)
	s.want(`topic "refunds"`, `(member "…91c2") subscribes to this one`)
}

// start makes a consumer without a committed offset look up an offset, or -1 for another one than the
// end, and fetch.
func (s *groupScene) start(conn uint64, latest, fetched int64) {
	who := NewReader(rdClient, orders)
	s.pass(time.Millisecond)
	s.NoteOffsetFetch(s.now, "billing", rdClient, conn, orders, -1)
	s.NoteLookup(s.now, who, latest)
	s.NoteFetch(s.now, who, fetched)
}

func TestConsumerThatChecksItsLagDoesNotStart(t *testing.T) {
	for _, isMember := range []bool{true, false} {
		s := newGroupScene(t, -1, 10)
		if !isMember {
			s.group.Members = nil
		}
		s.start(1, -1, 0)
		for range 3 {
			s.start(1, 10, 10)
			s.run(time.Minute, 0)
			s.want()
		}
		s.start(2, 10, 10) // the next run
		s.run(time.Second, 0)
		s.want("skipped up to 10 records")
	}
}

func TestNewGroupDoesNotGetTheLossOfAnother(t *testing.T) {
	s, who := newGroupScene(t, -1, 100), NewReader(rdClient, orders)
	s.answer.Start, s.answer.Expired = 50, 50
	s.start(1, -1, 50)
	s.NoteLoss(s.now, who, 20, 50) // an old group with the same default client id
	s.run(time.Minute, 0)
	s.want()
	s.answer.Start, s.answer.Expired = 70, 70
	s.NoteLoss(s.now, who, 60, 70)
	s.run(time.Second, 0)
	s.want("retention-loss", "10 records")
}

func TestGroupDeletedBeforeItsEvaluation(t *testing.T) {
	s := newGroupScene(t, -1, 10)
	s.start(1, 10, 10)
	s.group.Members = nil
	s.ForgetGroup("billing")
	s.run(time.Minute, 0)
	s.want()
}

func TestMoreFindingsThanAreKept(t *testing.T) {
	s := newScene(t)
	var open []Transaction
	for id := range int64(4 * maxFindings) {
		open = append(open, Transaction{orders, id, 0})
	}
	logged := 0
	for range 5 {
		s.EvaluateTransactions(s.now, open, nil)
		logged += len(s.TakeNew())
		s.pass(time.Minute)
	}
	if all, overflowed := s.List(s.now); logged != maxFindings || len(all) != maxFindings || !overflowed {
		t.Errorf("%d findings were new, %d are listed, and overflowed is %v", logged, len(all), overflowed)
	}
}

func TestListIsCompleteAgain(t *testing.T) {
	s := newGroupScene(t, 5, 5)
	for i := range int32(2*maxPositions + 1) {
		s.NoteOffsetFetch(s.now, "other", rdClient, 1, Partition{"orders", i}, 0)
	}
	if _, overflowed := s.List(s.now); !overflowed {
		t.Error("the list is not reported as partial")
	}
	s.pass(time.Minute)
	s.run(time.Second, 0)
	if _, overflowed := s.List(s.now); overflowed {
		t.Error("the list is still reported as partial")
	}
}
