package controller

import (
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
	Missing    bool `json:",omitempty"`
	Named      bool `json:",omitempty"` // it is Missing, and in the node's LostDirsConfig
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

// Record returns the record that stores n.
func (n NodeStorage) Record(node int32) Record {
	return &ConfigRecord{HistoryConfig, storageName, decimal(node), new(toJSON(n))}
}

// Storage returns the zero value for a node of an earlier version, and for a cluster's only directory.
func (m *configTable) Storage(node int32) NodeStorage {
	return fromJSON[NodeStorage](m.Config(HistoryConfig, storageName)[decimal(node)])
}

// unrecordedDir names the metadata directory of a node that has recorded nothing. The node's next start makes the name void.
func unrecordedDir(node int32) string { return "node-" + decimal(node) }

// knownDirs returns the ids of all directories that the metadata expects a node to have. Unless all is set, it returns only
// those that have replicas.
func (m *Image) knownDirs(node int32, all bool) (ids []string) {
	var dirs []protocol.UUID
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			if d := p.directoryOf(node); slices.Contains(p.Replicas, node) && !slices.Contains(dirs, d) {
				dirs = append(dirs, d)
			}
		}
	}
	if b := m.Broker(node); all && b != nil {
		dirs = append(dirs, b.LogDirs...)
	}
	for _, d := range dirs {
		if d != DirMigrating && d != DirUnassigned {
			ids = append(ids, d.String())
		}
	}
	for _, d := range m.Storage(node).Dirs {
		if all && !d.Missing {
			ids = append(ids, d.ID)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}

// StorageView is what a node knows about its own directories.
type StorageView struct {
	Settings  *config.Static // may be nil
	Present   []NodeDir
	IsMounted func(NodeDir) bool // reports whether the node can still see a directory that it does not use; may be nil
}

// NextStorage returns what a node has to record: its directories, and the missing ones that have replicas.
func (m *Image) NextStorage(node int32, v StorageView) NodeStorage {
	return m.compareStorage(node, v, m.knownDirs(node, false))
}

// StorageInRecovery is NextStorage with all missing directories, because a recovery gives them all up.
func (m *Image) StorageInRecovery(node int32, v StorageView, hasMetadata bool) NodeStorage {
	ids := m.knownDirs(node, true)
	if !hasMetadata && len(m.Storage(node).Dirs) == 0 {
		ids = append(ids, unrecordedDir(node))
	}
	return m.compareStorage(node, v, ids)
}

func (m *Image) compareStorage(node int32, v StorageView, known []string) NodeStorage {
	old, next := m.Storage(node), NodeStorage{Policy: explicitPolicy(v.Settings), Dirs: slices.Clone(v.Present)}
	for _, id := range known {
		if _, isPresent := next.Dir(id); isPresent {
			continue
		}
		d, isRecorded := old.Dir(id)
		if !isRecorded { // of an earlier version: only its replacement is known
			d.Expendable = len(v.Present) > 0 && !slices.ContainsFunc(v.Present, func(d NodeDir) bool { return !d.Expendable })
		}
		d.Missing, d.Named = true, isNamed(v.Settings, id)
		d.Expendable = d.Expendable && (v.IsMounted == nil || !v.IsMounted(d))
		next.Dirs = append(next.Dirs, d)
	}
	return next
}

func isNamed(s *config.Static, id string) bool {
	return s != nil && slices.Contains(s.List(LostDirsConfig), id)
}

// GivesUp reports whether the cluster continues without a missing directory of the node with the record n. s has the
// configs of the node that decides. isTiered requires an operator's decision, because a dedicated controller may not know
// of the bucket.
func (m *Image) GivesUp(s *config.Static, n NodeStorage, id string, isTiered bool) bool {
	switch d, _ := n.Dir(id); {
	case d.Named || isNamed(s, id):
		return true
	case n.Policy == WaitForData || explicitPolicy(s) == WaitForData:
		return false
	case n.Policy == ContinueWithoutData || explicitPolicy(s) == ContinueWithoutData:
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
	// Partitions counts those of which no in-sync or eligible replica has survived.
	Partitions int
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
