package controller

import (
	"cmp"
	"encoding/json"
	"slices"

	"weir/config"
	"weir/protocol"
)

// The lost directory decides whether a cluster continues without it, not its replacement (decision 0038). So each node
// records its directories while it still has them, in a resource of type HistoryConfig with a key for each node.
const (
	storageName  = "storage"
	automaticKey = "automatic" // of recoveryName
)

// LostDirsConfig lists the directories that an operator gives up.
const LostDirsConfig = "lost.data.directories"

// NodeDir is a data directory of a node.
type NodeDir struct {
	ID   string // its directory.id; see unrecordedDir
	Path string `json:",omitempty"` // empty if it was never recorded
	// Expendable is set for a container's own files, a tmpfs or an anonymous volume, unless it is Missing but still mounted.
	Expendable bool `json:",omitempty"`
	// Unused is set for a new directory that stands in for a missing one, until it has a replica in sync.
	Unused  bool `json:",omitempty"`
	Missing bool `json:",omitempty"`
	Named   bool `json:",omitempty"` // it is Missing, and the node's LostDirsConfig gives it up
}

// NodeStorage is what a node has recorded about its directories. It is stored and sent as JSON.
type NodeStorage struct {
	Policy LostDataPolicy `json:",omitempty"` // only an explicit one
	Dirs   []NodeDir
}

// Equal reports whether two records are the same.
func (n NodeStorage) Equal(other NodeStorage) bool {
	return n.Policy == other.Policy && slices.Equal(n.Dirs, other.Dirs)
}

// Dir returns the directory with an id. An unknown one is not expendable.
func (n NodeStorage) Dir(id string) (d NodeDir, isKnown bool) {
	if i := slices.IndexFunc(n.Dirs, func(d NodeDir) bool { return d.ID == id }); i >= 0 {
		return n.Dirs[i], true
	}
	return NodeDir{ID: id, Missing: true}, false
}

// MissingDirs returns the directories that the node no longer has.
func (n NodeStorage) MissingDirs() []NodeDir {
	return slices.DeleteFunc(slices.Clone(n.Dirs), func(d NodeDir) bool { return !d.Missing })
}

// Record returns the record that stores n.
func (n NodeStorage) Record(node int32) Record {
	return &ConfigRecord{HistoryConfig, storageName, decimal(node), new(toJSON(n))}
}

// Storage returns the zero value for a node that has last run with an earlier release, and for a cluster's only directory.
func (m *configTable) Storage(node int32) NodeStorage {
	return fromJSON[NodeStorage](m.Config(HistoryConfig, storageName)[decimal(node)])
}

// unrecordedDir names the metadata directory of a node that has recorded nothing. The node's next start makes the name void.
func unrecordedDir(node int32) string { return "node-" + decimal(node) }

// replicaDirs returns the sorted ids of the directories in which a broker has replicas.
func (m *Image) replicaDirs(broker int32) (ids []string) {
	seen := map[protocol.UUID]bool{DirMigrating: true, DirUnassigned: true}
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			if d := p.directoryOf(broker); !seen[d] {
				seen[d], ids = true, append(ids, d.String())
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// RecordedDirs returns the sorted ids of the directories with which a node has last run.
func (m *Image) RecordedDirs(node int32) (ids []string) {
	for _, d := range m.Storage(node).Dirs {
		if !d.Missing {
			ids = append(ids, d.ID)
		}
	}
	if len(ids) == 0 {
		ids = []string{unrecordedDir(node)}
	}
	if b := m.Broker(node); b != nil {
		for _, d := range b.LogDirs {
			ids = append(ids, d.String())
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}

// ExpectedDirs returns the ids of all directories that a recovery would give up if a node did not have them.
func (m *Image) ExpectedDirs(node int32, hasMetadata bool) []string {
	ids := slices.Concat(m.RecordedDirs(node), m.replicaDirs(node))
	for _, d := range m.Storage(node).Dirs {
		ids = append(ids, d.ID)
	}
	ids = slices.DeleteFunc(ids, func(id string) bool { return hasMetadata && id == unrecordedDir(node) })
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}

// StorageView is what a node knows about its own directories.
type StorageView struct {
	Settings  *config.Static     // may be nil
	Present   []NodeDir          // Unused if they were new at the start
	IsMounted func(NodeDir) bool // reports whether the node can still see a directory that it does not use; may be nil
}

// NextStorage returns what a node has to record: its directories, and the missing ones that may have records. A replica
// is assigned to its new directory before it has caught up, so these count until all of the broker's replicas are in sync.
func (m *Image) NextStorage(node int32, v StorageView) NodeStorage {
	assigned, known := m.replicaDirs(node), m.ExpectedDirs(node, true)
	isInSync, used := m.syncedDirs(node)
	if isInSync {
		known = assigned
	}
	next, old, hasSpare := m.compareStorage(node, v, known), m.Storage(node), false
	for i, d := range v.Present {
		if recorded, ok := old.Dir(d.ID); ok {
			d.Unused = recorded.Unused
		}
		next.Dirs[i].Unused = d.Unused && len(next.Dirs) > len(v.Present) && !used[d.ID] && !used[DirUnassigned.String()]
	}
	// One directory that nobody waits for shows that the broker is catching up. More would add up with each recreation.
	next.Dirs = slices.DeleteFunc(next.Dirs, func(d NodeDir) (isRedundant bool) {
		if d.Missing && (d.Expendable || d.Unused) && !slices.Contains(assigned, d.ID) {
			isRedundant, hasSpare = hasSpare, true
		}
		return isRedundant
	})
	return next
}

// syncedDirs reports whether all replicas of a broker are in sync, and in which directories some are.
func (m *Image) syncedDirs(broker int32) (all bool, dirs map[string]bool) {
	all, dirs = true, map[string]bool{}
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			if p.Leader != noLeader && slices.Contains(p.ISR, broker) {
				dirs[cmp.Or(p.directoryOf(broker), DirUnassigned).String()] = true
			} else if slices.Contains(p.Replicas, broker) {
				all = false
			}
		}
	}
	return all, dirs
}

// StorageInRecovery is NextStorage with all missing directories, because a recovery gives them all up.
func (m *Image) StorageInRecovery(node int32, v StorageView, hasMetadata bool) NodeStorage {
	return m.compareStorage(node, v, m.ExpectedDirs(node, hasMetadata))
}

func (m *Image) compareStorage(node int32, v StorageView, known []string) NodeStorage {
	old, next := m.Storage(node), NodeStorage{Policy: ExplicitPolicy(v.Settings), Dirs: slices.Clone(v.Present)}
	for _, id := range known {
		if _, isPresent := next.Dir(id); isPresent {
			continue
		}
		d, isRecorded := old.Dir(id)
		if !isRecorded { // of an earlier version: only its replacement is known
			d.Expendable = len(v.Present) > 0 && !slices.ContainsFunc(v.Present, func(d NodeDir) bool { return !d.Expendable })
		}
		d.Missing, d.Named = true, m.lists(v.Settings, id)
		d.Expendable = d.Expendable && (v.IsMounted == nil || !v.IsMounted(d))
		next.Dirs = append(next.Dirs, d)
	}
	// Setting the config recreates the container, so the stand-ins of a named directory are gone too.
	if slices.ContainsFunc(next.Dirs, func(d NodeDir) bool { return d.Named }) {
		for i, d := range next.Dirs {
			next.Dirs[i].Named = d.Named || d.Missing && d.Expendable
		}
	}
	return next
}

func isNamed(s *config.Static, id string) bool {
	return s != nil && slices.Contains(s.List(LostDirsConfig), id)
}

// AreGivenUp reports whether LostDirsConfig lists all of at least one directory.
func AreGivenUp(s *config.Static, ids []string) bool {
	return len(ids) > 0 && !slices.ContainsFunc(ids, func(id string) bool { return !isNamed(s, id) })
}

// GivesUp reports whether the cluster continues without a missing directory of the node with the record n. s has the
// configs of the node that decides. isTiered requires an operator's decision, because a dedicated controller may not know
// of the bucket.
func (m *Image) GivesUp(s *config.Static, n NodeStorage, id string, isTiered bool) bool {
	switch d, _ := n.Dir(id); {
	case d.Named || m.lists(s, id):
		return true
	case n.Policy == WaitForData || ExplicitPolicy(s) == WaitForData:
		return false
	case n.Policy == ContinueWithoutData || ExplicitPolicy(s) == ContinueWithoutData:
		return true
	default:
		return d.Expendable && !isTiered && m.LostDataPolicy(s) == ContinueWithoutData
	}
}

// AutomaticRecovery is a recovery of a lost quorum that no command has run. It is stored as JSON.
type AutomaticRecovery struct {
	Number  int32 // counts them from 1
	AtMs    int64
	Emptied []int32 // the nodes that had lost their metadata
	// Partitions counts those that may have lost records.
	Partitions int
	OnlyVoters bool `json:",omitempty"` // see Recovery
	// Earlier is the last one with Partitions, if this one has none. So a routine recovery hides no loss.
	Earlier *AutomaticRecovery `json:",omitempty"`
}

// LastLossy returns the last recovery up to r that may have lost records, or nil.
func (r AutomaticRecovery) LastLossy() *AutomaticRecovery {
	if r.Partitions > 0 {
		return &r
	}
	return r.Earlier
}

// Record returns the record that stores r.
func (r AutomaticRecovery) Record() Record {
	return &ConfigRecord{HistoryConfig, recoveryName, automaticKey, new(toJSON(r))}
}

// AutomaticRecovery returns the latest one, or the zero value.
func (m *configTable) AutomaticRecovery() AutomaticRecovery {
	return fromJSON[AutomaticRecovery](m.Config(HistoryConfig, recoveryName)[automaticKey])
}

func toJSON[T NodeStorage | AutomaticRecovery](v T) string {
	text, _ := json.Marshal(v) // it cannot fail for these types
	return string(text)
}

func fromJSON[T NodeStorage | AutomaticRecovery](text string) (v T) {
	if json.Unmarshal([]byte(text), &v) != nil {
		return *new(T)
	}
	return v
}
