package lineage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"weir/broker/internal/request/login"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/report/offline"
	"weir/internal/text/remedy"
)

// Rejoin ends a run. The next one, in the same process, joins the cluster To, or looks for any if that is zero.
type Rejoin struct {
	From, To Cluster
	IsEmpty  bool               // the node has nothing to set aside
	Join     []string           // addresses of members of To
	Node     *int32             // this node's id in To, if a member has told
	Listener login.ListenerKind // of that member
	Evidence string
	// Plan is a *recovery.Plan, whose package imports this one. If it is set, the node stays in its cluster.
	Plan any
}

// SetsDataAside reports whether the next run begins with other data, or none. d may be nil.
func (d *Rejoin) SetsDataAside() bool { return d != nil && !d.IsEmpty && d.Plan == nil }

func (d *Rejoin) Error() string { return "this node leaves its cluster: " + d.Evidence }

const mountOldVolumes = remedy.Advice("If the emptied nodes' old volumes still exist, stop those nodes, mount the volumes again, and run docker compose up -d.")

// ReplacedError reports that members of one cluster run in another, and that neither side yields.
type ReplacedError struct {
	Evidence string
	// Own are the directories that this node must give up to join the other cluster, and Theirs those that Nodes must
	// give up to return. Either is empty if that is impossible.
	Nodes       []int32
	Servers     []raft.Server
	Own, Theirs []string
}

func (e *ReplacedError) Error() string {
	text := "this node's data belongs to another cluster than its peers' data: " + e.Evidence + ". Nothing was changed. " +
		"If a node runs without its volume, stop it, and mount the volume."
	if len(e.Theirs) > 0 {
		text += fmt.Sprintf(" To continue this node's cluster, set %s on nodes %v.", offline.GiveUp(e.Theirs), e.Nodes) +
			describeAddresses(e.Servers, e.Nodes)
	}
	if len(e.Own) == 0 {
		return text + " To join the other cluster, start this node on empty directories (docs/operate/lost-data.md)"
	}
	return text + " To set this node's data aside and join the other cluster, set " + offline.GiveUp(e.Own) +
		" on this node, and restart it (docs/operate/lost-data.md)"
}

// hasRemedyFor reports whether the error says how all these nodes can return.
func (e *ReplacedError) hasRemedyFor(nodes []int32) bool {
	return !slices.ContainsFunc(nodes, func(id int32) bool { return !slices.Contains(e.Nodes, id) })
}

// Remedies implements remedy.Error.
func (e *ReplacedError) Remedies() []remedy.Remedy {
	all := []remedy.Remedy{mountOldVolumes}
	if len(e.Theirs) > 0 {
		all = append(all, giveUpOn("To continue this node's cluster", fmt.Sprint("nodes ", e.Nodes), e.Theirs))
	}
	if len(e.Own) == 0 {
		return append(all, remedy.StartEmpty)
	}
	return append(all, remedy.Set{When: "To join the peers with this node's records set aside", Key: controller.LostDirsConfig,
		Value: strings.Join(e.Own, ",")})
}

func giveUpOn(purpose, nodes string, ids []string) remedy.Advice {
	return remedy.Advice(fmt.Sprintf("%s, set %s on %s, and run docker compose up -d.", purpose, offline.GiveUp(ids), nodes))
}

// LostQuorumError says why a cluster whose voters are emptied or silent does not recover. It is sent as JSON.
type LostQuorumError struct {
	Emptied  []int32 // voters; the first would run the recovery
	Survivor int32
	Runner   *int32 `json:",omitempty"` // the survivor that would run it if no voter is emptied

	// An emptied node or such a survivor finds out the following.

	Silent   []int32  `json:",omitempty"`
	Lacking  []int32  `json:",omitempty"` // they respond, but without directories that are not given up
	Missing  []string `json:",omitempty"` // describes those
	GiveUp   []string `json:",omitempty"` // the ids of those, and the names of the silent nodes' directories
	Obstacle string   `json:",omitempty"` // why only weir cluster recover can help

	Servers []raft.Server `json:",omitempty"` // users may know a node only by its address
}

func describeAddresses(servers []raft.Server, ids []int32) (text string) {
	for _, s := range servers {
		if slices.Contains(ids, s.ID) {
			text += fmt.Sprintf(" Node %d is %s.", s.ID, s.Address)
		}
	}
	return text
}

func (e *LostQuorumError) Error() string {
	text := fmt.Sprintf("the cluster has no quorum: voters %v have returned without their metadata. Nothing was changed.", e.Emptied)
	if len(e.Emptied) == 0 {
		text = "the cluster has no quorum: too few voters respond. Nothing was changed."
	}
	if len(e.Silent) > 0 {
		text += fmt.Sprintf(" It waits for nodes %v, which may have the newest data: start them, or read their logs.", e.Silent)
	}
	if len(e.Missing) > 0 {
		text += " It waits for " + strings.Join(e.Missing, ", ") + ": stop those nodes, and mount their volumes again."
	}
	text += describeAddresses(e.Servers, slices.Concat(e.Emptied, e.Silent, e.Lacking))
	if e.Obstacle != "" {
		text += " It cannot recover by itself: " + e.Obstacle + "."
	}
	runner, hasRunner := e.RunsOn()
	if len(e.GiveUp) == 0 || !hasRunner {
		return text + fmt.Sprintf(` Mount the voters' volumes again, or stop all nodes and run "weir cluster recover" on node %d (docs/operate/backup.md)`, e.Survivor)
	}
	return text + fmt.Sprintf(" To continue with only the data of the other nodes, set %s on node %d (docs/operate/lost-data.md)",
		offline.GiveUp(e.GiveUp), runner)
}

// RunsOn returns the node that would run the recovery.
func (e *LostQuorumError) RunsOn() (node int32, ok bool) {
	if len(e.Emptied) > 0 {
		return e.Emptied[0], true
	}
	return *cmp.Or(e.Runner, new(int32(-1))), e.Runner != nil
}

// Remedies implements remedy.Error, for the survivors and for the emptied nodes.
func (e *LostQuorumError) Remedies() []remedy.Remedy {
	undo, without := mountOldVolumes, e.Emptied
	if len(e.Emptied) == 0 {
		undo, without = remedy.Advice(fmt.Sprintf("If nodes %v or their volumes still exist, start them with docker compose up -d.", e.Silent)), e.Silent
	}
	runner, hasRunner := e.RunsOn()
	if len(e.GiveUp) == 0 || !hasRunner {
		return []remedy.Remedy{undo, remedy.Recover{When: "To keep the records of the other nodes", Survivor: &e.Survivor, Without: without}}
	}
	return []remedy.Remedy{undo, giveUpOn("To continue with only the data of the other nodes", fmt.Sprint("node ", runner), e.GiveUp)}
}
