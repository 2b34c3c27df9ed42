package controller

import (
	"cmp"
	"math"
	"slices"
	"testing"
)

// recordDirs stores what brokers would record about their registered directories.
func (w *world) recordDirs(areExpendable bool, brokers ...int32) {
	for _, id := range brokers {
		present := []NodeDir{{ID: w.m.Broker(id).LogDirs[0].String(), Path: "/data", Expendable: areExpendable}}
		w.commit([]Record{w.m.NextStorage(id, StorageView{Present: present}).Record(id)})
	}
}

func TestGivesUp(t *testing.T) {
	const image, waits, continues, names = "internal.lost.data.policy.default=continue", "lost.data.policy=wait", "lost.data.policy=continue", LostDirsConfig + "=old"
	for name, test := range map[string]struct {
		old                       *NodeDir // nil if it was never recorded
		node, controller          string
		isMounted, isNowOnAVolume bool
		want                      bool
	}{
		"the container's files":           {old: &NodeDir{Expendable: true}, want: true},
		"replaced by a volume":            {old: &NodeDir{Expendable: true}, isNowOnAVolume: true, want: true},
		"still mounted":                   {old: &NodeDir{Expendable: true}, isMounted: true},
		"a volume":                        {old: &NodeDir{}},
		"the node waits":                  {old: &NodeDir{Expendable: true}, node: waits, controller: continues},
		"the controller waits":            {old: &NodeDir{Expendable: true}, node: continues, controller: waits},
		"the node continues":              {old: &NodeDir{}, node: continues, want: true},
		"the controller continues":        {old: &NodeDir{}, controller: continues, isMounted: true, want: true},
		"named by the node":               {old: &NodeDir{}, node: names, controller: waits, want: true},
		"named by the controller":         {old: &NodeDir{}, node: waits, controller: names, want: true},
		"another is named":                {old: &NodeDir{}, node: names + "er"},
		"outside the image":               {old: &NodeDir{Expendable: true}, controller: "internal.lost.data.policy.default=wait"},
		"an earlier release":              {want: true},
		"an earlier release, on a volume": {isNowOnAVolume: true},
	} {
		w := currentCluster(t, "false")
		w.commit(Origin{1, 1}.Records(Config{Static: staticOf(t, image)}))
		if test.old != nil {
			test.old.ID = "old"
			w.commit([]Record{NodeStorage{Dirs: []NodeDir{*test.old}}.Record(0)})
		}
		view := StorageView{Settings: staticOf(t, cmp.Or(test.node, image)), Present: []NodeDir{{ID: "new", Expendable: !test.isNowOnAVolume}},
			IsMounted: func(NodeDir) bool { return test.isMounted }}
		if got := w.m.GivesUp(staticOf(t, cmp.Or(test.controller, image)), w.m.compareStorage(0, view, []string{"old"}), "old", false); got != test.want {
			t.Errorf("%s: the directory is given up: %t", name, got)
		}
	}
}

func TestNamedDirectoryTakesItsStandInsAlong(t *testing.T) {
	w := currentCluster(t, "false")
	w.commit([]Record{NodeStorage{Dirs: []NodeDir{{ID: "old", Missing: true}, {ID: "stand-in", Expendable: true}, {ID: "volume"}}}.Record(0)})
	n := w.m.StorageInRecovery(0, StorageView{Settings: staticOf(t, LostDirsConfig+"=old")}, true)
	for id, want := range map[string]bool{"old": true, "stand-in": true, "volume": false} {
		if w.m.GivesUp(nil, n, id, false) != want {
			t.Errorf("%s is given up: %t", id, !want)
		}
	}
}

// The replica is assigned to the new directory long before it has the records.
func TestMissingDirectoryCountsUntilInSync(t *testing.T) {
	w := currentCluster(t, "false")
	next := func(present string) (missing []string) {
		n := w.m.NextStorage(1, StorageView{Present: []NodeDir{{ID: w.m.Broker(1).LogDirs[0].String()}, {ID: present, Expendable: present != "volume"}}})
		w.commit([]Record{n.Record(1)})
		for _, d := range n.MissingDirs() {
			missing = append(missing, d.ID)
		}
		return missing
	}
	if next("volume"); len(next("first")) > 0 {
		t.Errorf("a broker in sync misses a directory")
	}
	next("volume")
	w.fenceBroker(1)
	for _, container := range []string{"first", "second", "third"} {
		if missing := next(container); !slices.Contains(missing, "volume") || len(missing) > 2 {
			t.Errorf("in the %s container, it misses %v", container, missing)
		}
	}
}

func TestStandInIsUnusedUntilInSync(t *testing.T) {
	for _, isFenced := range []bool{true, false} {
		w := currentCluster(t, "false")
		w.commit([]Record{NodeStorage{Dirs: []NodeDir{{ID: "volume"}}}.Record(1)})
		w.fenceBroker(0)
		if isFenced {
			w.fenceBroker(1)
		}
		n := w.m.NextStorage(1, StorageView{Present: []NodeDir{{ID: w.m.Broker(1).LogDirs[0].String(), Unused: true}}})
		if n.Dirs[0].Unused != isFenced {
			t.Errorf("fenced: %t: got %+v", isFenced, n)
		}
	}
}

func TestSessionsExpireWithoutAnyHeartbeat(t *testing.T) {
	w := currentCluster(t, "false")
	w.c = New(w.c.cfg)
	if w.c.NextDeadlineMs(w.m) == math.MaxInt64 {
		t.Error("a new controller never fences the brokers of its predecessor")
	}
}
