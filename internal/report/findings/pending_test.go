package findings

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func (s *groupScene) report() Report {
	all, _ := s.List(s.now)
	facts, _ := s.Facts(s.now, Present{
		Groups: []Group{s.group}, Answers: s.answers,
		Partitions:  func(string) int { return len(s.group.Members[0].Assigned) },
		IsConnected: func(string, string) bool { return true },
	})
	return NewReport(append(all, facts...), nil)
}

func (s *groupScene) wantProblems(want ...string) {
	s.Helper()
	if r := s.report(); !slices.Equal(r.Problems("billing", []string{"orders"}), want) || r.Problems("other", []string{"orders"}) != nil {
		s.Fatalf("want the problems %q in %v", want, r.All)
	}
}

func TestHandlerHangsOnQuietTopic(t *testing.T) {
	for _, committed := range []int64{2, -1} {
		s := newGroupScene(t, committed, 5)
		if s.answer.DeliveredTo = 5; committed < 0 {
			s.start(1, -1, 0)
		}
		s.run(time.Minute, 0)
		s.wantProblems()
		s.run(15*time.Second, 0)
		s.wantProblems("uncommitted-delivery")
		if got := s.report().All; !strings.Contains(got[len(got)-1].Evidence, "no commit for 70 seconds") {
			t.Errorf("got %v", got)
		} else if fix := got[len(got)-1].Fix; !strings.Contains(fix, "slow batch") || !strings.Contains(fix, "findings.stall.ms") {
			t.Errorf("the advice %q omits that the consumer may only be slow", fix)
		}
		s.commit(3)
		s.run(time.Second, 0)
		s.wantProblems()
	}
}

func TestHealthyConsumersHaveNoProblem(t *testing.T) {
	// watch checks each round.
	watch := func(s *groupScene, d time.Duration) {
		for range d / s.times.Interval() {
			s.run(time.Second, 0)
			s.wantProblems()
		}
	}
	for name, run := range map[string]func(s *groupScene){
		"a commit each minute": func(s *groupScene) {
			for i := range int64(3) {
				watch(s, time.Minute)
				s.commit(3 + i)
			}
		},
		"one partition after the other": func(s *groupScene) {
			m := &s.group.Members[0]
			m.Assigned = append(m.Assigned, Assignment{Partition{"orders", 1}, 0})
			for i := range int64(3) {
				watch(s, 40*time.Second)
				s.commit(3 + i)
			}
		},
		"a record after an idle hour behind a marker": func(s *groupScene) {
			s.hasRecords = false
			watch(s, time.Hour)
			s.hasRecords, s.answer.End, s.answer.DeliveredTo = true, 6, 6
			watch(s, time.Minute)
		},
		"starts at the end, beside another with its client id": func(s *groupScene) {
			s.commit(-1)
			s.start(1, 5, 5)
			s.start(1, -1, 0)
			watch(s, time.Hour)
		},
		"has not committed since long": func(s *groupScene) {
			s.commit(-1)
			s.start(1, -1, 0)
			s.run(11*time.Minute, 0)
			s.wantProblems()
		},
		"paused before the record": func(s *groupScene) { s.answer.DeliveredTo = 2; watch(s, time.Hour) },
		"the successor of one that hung": func(s *groupScene) {
			s.run(2*time.Minute, 0)
			s.group.Members[0].IsConnected = false
			s.run(time.Second, 0)
			s.group.Members[0].IsConnected = true
			watch(s, time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newGroupScene(t, 2, 5)
			s.answer.DeliveredTo = 5
			run(s)
		})
	}
}

func TestConsoleConsumerHasNoProblem(t *testing.T) {
	s := newGroupScene(t, -1, 5)
	s.group.ID, s.answer.DeliveredTo = "console-consumer-4711", 5
	s.NoteOffsetFetch(s.now, s.group.ID, rdClient, 1, orders, -1)
	s.NoteLookup(s.now, NewReader(rdClient, orders), -1)
	s.NoteFetch(s.now, NewReader(rdClient, orders), 0)
	s.run(2*time.Minute, 0)
	if got := s.report().Problems(s.group.ID, []string{"orders"}); got != nil {
		t.Errorf("got the problems %q", got)
	}
}

// A group that reads with read_uncommitted, Java's default, gets past an open transaction.
func TestOpenTransactionMarksOnlyGroupsThatWait(t *testing.T) {
	warning := HeldBack(Transaction{orders, 7, 3}, Producer{}, time.Minute, rdClient)
	fact := warning
	fact.Severity, fact.Group = Fact, "waiting"
	for _, c := range []struct {
		all   []Finding
		group string
		want  []string
	}{
		{[]Finding{warning, fact}, "waiting", []string{"open-transaction"}},
		{[]Finding{warning, fact}, "reading", nil},
		{[]Finding{fact}, "waiting", nil}, // the transaction has just begun
	} {
		if got := NewReport(c.all, nil).Problems(c.group, []string{"orders"}); !slices.Equal(got, c.want) {
			t.Errorf("group %s with %d findings: got %q, want %q", c.group, len(c.all), got, c.want)
		}
	}
}

// Consumers on one host share librdkafka's default client id, whatever their isolation level.
func TestGroupPastOpenTransactionDoesNotWait(t *testing.T) {
	for committed, want := range map[int64]bool{-1: true, 3: true, 4: false} {
		s := newGroupScene(t, committed, 4)
		s.answer.Hold = &Hold{First: 3}
		s.run(time.Second, 0)
		if got := slices.ContainsFunc(s.report().All, func(f Finding) bool { return f.Name == OpenTransaction }); got != want {
			t.Errorf("committed %d: the group has the fact: %t, want %t", committed, got, want)
		}
	}
}

func TestLoopIsReportedOnce(t *testing.T) {
	s := newGroupScene(t, 2, 5)
	s.answer.DeliveredTo = 5
	for i := range 9 {
		s.NoteDelivery(s.now, NewReader(rdClient, orders), 2, i > 0)
		if s.run(10*time.Second, 0); i == 3 {
			s.wantProblems("repeated-delivery")
		}
	}
	if all := s.report().All; len(all) != 1 || all[0].Name != StuckOffset {
		t.Errorf("got %v, want only the warning", all)
	}
}

func TestCommitOffByOne(t *testing.T) {
	type commit struct{ offset, end int64 }
	for name, tc := range map[string]struct {
		commits  []commit // the log ends at 5
		isMarker bool
		isNamed  bool
	}{
		"two stops":                       {commits: []commit{{2, 3}, {4, 5}}, isNamed: true},
		"each record of a batch":          {commits: []commit{{0, 5}, {3, 5}, {4, 5}}, isNamed: true},
		"a handler that hangs in a batch": {commits: []commit{{1, 5}, {4, 5}, {4, 5}}},
		"a commit has reached the end":    {commits: []commit{{1, 1}, {2, 3}, {4, 5}}},
		"a failure at the first record":   {commits: []commit{{4, 5}}},
		"more lag":                        {commits: []commit{{1, 2}, {2, 3}}},
		"transactions":                    {commits: []commit{{2, 3}, {4, 5}}, isMarker: true},
		"no commit was seen":              {},
	} {
		s := newGroupScene(t, -1, 0)
		s.run(time.Second, 0)
		s.commit(4)
		for _, c := range tc.commits {
			s.NoteCommit(s.now, "billing", orders, c.offset, c.end)
			s.commit(c.offset)
		}
		s.answer.End, s.answer.DeliveredTo, s.hasRecords = 5, 5, !tc.isMarker
		s.run(time.Second, 0)
		if all := s.report().All; slices.ContainsFunc(all, func(f Finding) bool { return f.Name == CommitOffByOne }) != tc.isNamed {
			t.Errorf("%s: got %v", name, all)
		}
	}
}
