package decision

import (
	"iter"
	"reflect"
	"testing"
)

// combinations yields every value of a struct, apart from its Evidence. It finds the fields itself, so it misses no new fact.
func combinations[T any](t *testing.T) iter.Seq[T] {
	last := map[reflect.Type]uint64{reflect.TypeFor[State](): uint64(Member), reflect.TypeFor[Relation](): uint64(Newer)}
	// advance moves a field to its next value, and reports false if it has wrapped around.
	advance := func(field reflect.Value) bool {
		switch {
		case field.Kind() == reflect.Bool:
			field.SetBool(!field.Bool())
			return field.Bool()
		case last[field.Type()] > 0:
			field.SetUint((field.Uint() + 1) % (last[field.Type()] + 1))
			return field.Uint() > 0
		case field.Type() != reflect.TypeFor[Evidence]():
			t.Fatalf("cannot enumerate a %s", field.Type())
		}
		return false
	}
	return func(yield func(T) bool) {
		var value T
		fields := reflect.ValueOf(&value).Elem()
		for yield(value) {
			i := 0
			for i < fields.NumField() && !advance(fields.Field(i)) {
				i++
			}
			if i == fields.NumField() {
				return
			}
		}
	}
}

// situation is an input with its result. Its methods are the vocabulary of the properties, and use no helper of Decide.
type situation struct {
	Facts
	request   JoinRequest // zero unless isRequest
	voters    MovedVoters // zero if isRequest
	isRequest bool
	action    Action
}

func (s *situation) leaves() bool { return s.action == Restart || s.action == SetAside }

func (s *situation) isEmpty() bool { return s.State != Member && s.State != Unknown }

func (s *situation) isUsedMember() bool { return s.State == Member && !s.IsUnused }

func (s *situation) knowsOther() bool {
	return s.IsConfigured || s.request.SharesZooKeeper || s.Other == Same
}

// isCalled reports whether the other cluster has reached this node as its member, beyond doubt.
func (s *situation) isCalled() bool {
	isOwnID := s.request.IDMatches || s.request.SharesZooKeeper && !s.request.HasNodeID
	return s.IsCompatible && (!s.isRequest || s.request.AddressMatches && isOwnID)
}

// isSplit reports whether the node belongs to two clusters, and could change sides.
func (s *situation) isSplit() bool {
	return s.isCalled() && s.State == Member && s.CanSetAside && (s.Other == Older || s.Other == Newer)
}

// isInSecondCluster reports whether the node has just bootstrapped a cluster beside its old one, and need not wait.
func (s *situation) isInSecondCluster() bool {
	return s.isSplit() && s.Other == Older && s.PolicyContinues && s.StartedEmpty && s.IsYoung
}

// isNeededEmpty reports whether a cluster without a quorum has reached an empty member.
func (s *situation) isNeededEmpty() bool { return s.isCalled() && s.isEmpty() && s.request.NoQuorum }

// waitsForCluster reports whether an empty node neither bootstraps nor votes after the action. One that has just
// started Raft must do so once its election has failed.
func (s *situation) waitsForCluster() bool {
	if s.State == Electing {
		later := s.Facts
		later.State = Leaderless
		return Decide(later) == Restart || Decide(later) == SetAside
	}
	waitsAlready := s.State == Empty && (s.Other == Same || s.Other == Newer)
	return waitsAlready || s.leaves()
}

// afterRemedy returns the action after an operator has given up the named directories. That takes a restart, and the node
// keeps its volume.
func (s *situation) afterRemedy() Action {
	f := s.Facts
	f.StartedEmpty, f.HasMoved = false, false
	switch s.action {
	case NeedsOwnDirs:
		f.OwnDirsGivenUp = true
	case NeedsAllDirs, LetOtherJoin:
		r := s.request
		r.LostDirsGivenUp = true
		f.OwnDirsGivenUp, f.Evidence = true, r
	}
	return Decide(f)
}

// properties are those of decision 0038, by its numbers. Wherever when is true, then must be true.
var properties = []struct {
	name       string
	when, then func(*situation) bool
}{
	{"1: only a node without metadata restarts without setting its data aside",
		func(s *situation) bool { return s.action == Restart },
		func(s *situation) bool { return s.State == Empty || s.State == Leaderless && !s.HasLogEntries }},
	{"1: a node returns from a second cluster to the one in its configs",
		func(s *situation) bool { return s.isInSecondCluster() && (s.IsConfigured || s.request.SharesZooKeeper) },
		func(s *situation) bool { return s.action == SetAside }},
	{"1: a node takes its data back when that cluster's voters return",
		func(s *situation) bool {
			haveReturned := s.voters.HaveQuorum && s.voters.HasSetAside && (s.voters.HasWaited || s.Other == Older)
			return s.isSplit() && s.PolicyContinues && haveReturned
		},
		func(s *situation) bool { return s.action == SetAside }},
	{"1: a node that has taken its data back keeps it, although lost.data.directories still lists it",
		func(s *situation) bool { return s.isUsedMember() && s.HasMoved && !s.StartedEmpty && s.isRequest },
		func(s *situation) bool { return !s.leaves() }},
	{"1: under wait, a member moves only once for each start",
		func(s *situation) bool { return s.State == Member && s.HasMoved && !s.PolicyContinues },
		func(s *situation) bool { return !s.leaves() }},

	{"2: a node with data leaves only if it is given up, is less than five minutes old, or has data of the other cluster",
		func(s *situation) bool { return s.isUsedMember() && s.leaves() },
		func(s *situation) bool {
			isNew := s.IsYoung && s.StartedEmpty && (s.IsExpendable || s.IsConfigured || s.request.SharesZooKeeper)
			return s.OwnDirsGivenUp || isNew || s.voters.HasSetAside && s.voters.HaveQuorum
		}},
	{"2: a node that may have data, or cannot set it aside, stays",
		func(s *situation) bool { return s.State == Unknown || s.State == Member && !s.CanSetAside },
		func(s *situation) bool { return s.action == Ignore }},
	{"2: a stranger changes nothing",
		func(s *situation) bool {
			hasOtherID := !s.request.IDMatches && (s.request.HasNodeID || s.State == Member && !s.request.SharesZooKeeper)
			return !s.IsCompatible || s.isRequest && (!s.request.AddressMatches || hasOtherID)
		},
		func(s *situation) bool { return s.action == Ignore }},
	{"2: an empty node takes no id from a cluster that it does not know",
		func(s *situation) bool { return s.isEmpty() && s.isRequest && !s.request.IDMatches && !s.knowsOther() },
		func(s *situation) bool { return s.action == Ignore }},
	{"2: two clusters never yield to each other",
		func(s *situation) bool { return s.State == Member && s.Other == Newer && s.leaves() },
		func(s *situation) bool { return s.OwnDirsGivenUp || s.voters.HasSetAside && s.voters.HasWaited }},

	{"3: a restarted member stays in its cluster",
		func(s *situation) bool { return s.State == Member && (s.Other == Same || s.Other == SameOrigin) },
		func(s *situation) bool { return s.action == Ignore }},
	{"3: a recreated container returns from a second cluster without an operator",
		func(s *situation) bool {
			isUnused := s.isSplit() && s.Other == Older && s.PolicyContinues && s.IsUnused
			return isUnused || s.isInSecondCluster() && s.IsExpendable
		},
		func(s *situation) bool { return s.action == SetAside }},
	{"3: a recreated container takes part in the recovery of its cluster",
		func(s *situation) bool { return s.isNeededEmpty() && (s.PolicyContinues || s.request.LostDirsGivenUp) },
		(*situation).waitsForCluster},
	{"3: an empty node does not restart while it makes progress",
		func(s *situation) bool {
			waitsAlready := s.State == Empty && (s.Other == Same || s.Other == Newer)
			return waitsAlready || s.State == Electing || s.isEmpty() && !s.request.NoQuorum
		},
		func(s *situation) bool { return !s.leaves() }},

	{"4: an empty voter waits for a member in its configs, under any policy and also without node.id",
		func(s *situation) bool {
			isListed := s.IsCompatible && s.IsConfigured && s.request.AddressMatches && !s.request.HasNodeID
			knowsMember := s.isCalled() && (s.IsConfigured || s.request.SharesZooKeeper)
			return s.isEmpty() && s.request.NoQuorum && (isListed || knowsMember)
		},
		(*situation).waitsForCluster},
	{"4: an empty voter remembers each member that may have the metadata",
		func(s *situation) bool {
			isOwnID := s.request.IDMatches || !s.request.HasNodeID
			isAsked := s.IsCompatible && s.request.AddressMatches && isOwnID && s.request.NoQuorum
			return isAsked && s.State == Empty && s.Other == Same && (s.IsConfigured || s.PolicyContinues)
		},
		func(s *situation) bool { return s.action == Await }},

	{"5: a node that stays in one of two clusters names a remedy, and that remedy works",
		func(s *situation) bool { return s.isSplit() && !s.leaves() },
		func(s *situation) bool { return s.action != Ignore && s.afterRemedy() == SetAside }},
	{"5: under wait, an empty node joins a cluster that it does not know only if its lost directories are given up",
		func(s *situation) bool { return s.isEmpty() && !s.PolicyContinues && !s.knowsOther() && s.leaves() },
		func(s *situation) bool { return s.request.LostDirsGivenUp }},
	{"5: under wait, a member leaves only for directories that are given up: its own, or those that it has just replaced",
		func(s *situation) bool { return s.State == Member && !s.PolicyContinues && s.leaves() },
		func(s *situation) bool {
			isReplacement := s.IsUnused || s.StartedEmpty && s.IsYoung
			return s.OwnDirsGivenUp || s.request.LostDirsGivenUp && isReplacement
		}},
}

func TestAllInputsKeepTheProperties(t *testing.T) {
	var all []Evidence
	for r := range combinations[JoinRequest](t) {
		all = append(all, r)
	}
	for v := range combinations[MovedVoters](t) {
		all = append(all, v)
	}
	applied, violated := make([]int, len(properties)), make([]int, len(properties))
	var s situation
	for s.Facts = range combinations[Facts](t) {
		for _, s.Evidence = range all {
			s.request, s.isRequest = s.Evidence.(JoinRequest)
			s.voters, _ = s.Evidence.(MovedVoters)
			s.action = Decide(s.Facts)
			for i, p := range properties {
				if !p.when(&s) {
					continue
				}
				applied[i]++
				if p.then(&s) {
					continue
				}
				violated[i]++
				if violated[i] == 1 {
					t.Errorf("property %s\ngot action %d for %+v", p.name, s.action, s.Facts)
				}
			}
		}
	}
	for i, p := range properties {
		if applied[i] == 0 {
			t.Errorf("property %s\napplies to no input", p.name)
		}
	}
}

// Package lineage reads the metadata log for IsUnused only if the other cluster is older.
func TestIsUnusedMattersOnlyAgainstAnOlderCluster(t *testing.T) {
	requests := JoinRequest{AddressMatches: true, IDMatches: true, NoQuorum: true}
	for f := range combinations[Facts](t) {
		for _, f.Evidence = range []Evidence{requests, MovedVoters{HaveQuorum: true, HasWaited: true}} {
			unread := f
			unread.IsUnused = f.IsUnused && f.Other == Older
			if Decide(f) != Decide(unread) {
				t.Fatalf("IsUnused changes the action for %+v", f)
			}
		}
	}
}
