package quorum

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/cluster/rpc"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/handshake"
	"weir/internal/report/status"
	"weir/membership/stream"
	"weir/protocol"
)

// surveyTimeout limits each of the two steps of a survey: asking the nodes, and waiting for the
// metadata that they have.
const surveyTimeout = time.Second

// statusQuestion is the question of rpc.Status.
type statusQuestion struct {
	Details bool    `json:",omitempty"`
	Remains bool    `json:",omitempty"` // for a recovery
	Image   bool    `json:",omitempty"` // the remains include the image
	NoLogs  bool    `json:",omitempty"` // but not the logs, which are slow to read
	Marks   bool    `json:",omitempty"` // for AskPeers
	Standby string  `json:",omitempty"` // the address of a caller that waits for a recovery
	Probe   []int32 `json:",omitempty"` // nodes to connect to before the response

	Storage *storageUpdate `json:",omitempty"` // for the active controller to record
}

// nodeDetails is the part of a node's status that only a survey needs.
type nodeDetails struct {
	Report    status.NodeReport
	Active    bool // the node is the active controller
	Term      int32
	Committed int64
	Published int64                     // the offset of the image from which the node serves clients
	Users     []protocol.ConfiguredUser `json:",omitempty"`
}

// nodeLeader is the active controller, or -1, with its term and its last committed entry.
type nodeLeader struct {
	id, term  int32
	committed int64
}

// Survey responds to a DescribeQuorum request that asks for a status.Survey. Any node can do so.
func (q *Quorum) Survey(ctx context.Context, r *kmsg.DescribeQuorumRequest) kmsg.Response {
	return q.describeQuorum(ctx, r)
}

func (q *Quorum) handleStatus(dst, question []byte, from stream.Identity) ([]byte, error) {
	q.called.Store(from.Node, time.Now())
	var asked statusQuestion
	if json.Unmarshal(question, &asked) == nil && asked.Details {
		return appendJSON(dst, q.detailedStatus())
	}
	if u := asked.Storage; u != nil {
		return append(dst, "{}"...), q.storeStorage(q.ctx, *u)
	}
	if len(asked.Probe) > 0 {
		st := q.localStatus()
		st.Reached = q.probeNow(asked.Probe)
		return appendJSON(dst, st)
	}
	return q.answerStatus(dst, asked)
}

func (q *Quorum) detailedStatus() nodeStatus {
	node, st := q.cfg.Node, q.localStatus()
	_, term, _ := node.Leader()
	st.Details = &nodeDetails{Report: q.cfg.Report(), Active: node.Serving(), Term: term,
		Committed: node.CommitIndex(), Published: node.Image().Offset}
	if q.cfg.Users != nil {
		st.Details.Users = q.cfg.Users()
	}
	return st
}

// ConfiguredUsers returns the users in the login modules of all nodes that respond.
func (q *Quorum) ConfiguredUsers(ctx context.Context) (users []protocol.ConfiguredUser) {
	known := q.readDetails(ctx, q.cfg.Node.Servers())
	for _, id := range slices.Sorted(maps.Keys(known)) {
		if d := known[id].Details; d != nil {
			users = append(users, d.Users...)
		}
	}
	return users
}

// readDetails is like readStatuses, with the details.
func (q *Quorum) readDetails(ctx context.Context, servers []raft.Server) map[int32]nodeStatus {
	ctx, cancel := handshake.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	known := map[int32]nodeStatus{q.cfg.NodeID: q.detailedStatus()}
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, s := range servers {
		if s.ID == q.cfg.NodeID {
			continue
		}
		asked.Go(func() {
			var st nodeStatus
			if q.cfg.Calls.Call(ctx, q.cfg.Nodes.Address(s.ID), rpc.Status, statusQuestion{Details: true}, &st) == nil {
				mu.Lock()
				defer mu.Unlock()
				known[s.ID] = st
			}
		})
	}
	asked.Wait()
	return known
}

// findLeader returns the node that says that it is the active controller. This node's own view is
// not enough: it names a dead leader until its election timeout.
func (q *Quorum) findLeader(known map[int32]nodeStatus) nodeLeader {
	_, term, _ := q.cfg.Node.Leader()
	leader := nodeLeader{-1, term, q.cfg.Node.CommitIndex()}
	for id, st := range known {
		if d := st.Details; d != nil && d.Active && (leader.id < 0 || d.Term > leader.term) {
			leader = nodeLeader{id, d.Term, d.Committed}
		}
	}
	return leader
}

func (q *Quorum) surveyOf(ctx context.Context, known map[int32]nodeStatus) *status.Survey {
	survey := &status.Survey{Nodes: map[int32]*status.NodeReport{}}
	var newest int64
	for id, st := range known {
		survey.Nodes[id] = nil
		if st.Details != nil {
			survey.Nodes[id] = &st.Details.Report
			newest = max(newest, st.Details.Published)
		}
	}
	ctx, cancel := handshake.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	survey.Outdated = q.cfg.Node.WaitImage(ctx, newest) != nil
	survey.Totals = &status.Totals{}
	img := q.cfg.Node.Image()
	survey.Offline, survey.Emptied = img.WithPolicy(img.DiagnoseOffline(), q.cfg.Settings), emptiedByTopic(img)
	if r := img.AutomaticRecovery(); r.Number > 0 {
		survey.AutomaticRecovery = describeRecovery(&r)
	}
	survey.VolumesAtRisk, survey.Waiting = volumesAtRisk(img, q.cfg.Node.Servers()), q.cfg.Lineage.Problem()
	for t := range img.Topics() {
		for _, p := range t.Partitions {
			status.Count(survey.Totals, status.Partition{Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR}, len(p.Adding))
		}
	}
	return survey
}

// volumesAtRisk returns the lasting directories that each node's explicit continue would give up. That of a voter
// covers the other nodes too.
func volumesAtRisk(img *controller.Image, servers []raft.Server) map[int32][]string {
	found := map[int32][]string{}
	for _, s := range servers {
		if img.Storage(s.ID).Policy != controller.ContinueWithoutData {
			continue
		}
		for _, owner := range servers {
			storage := img.Storage(owner.ID)
			for _, d := range storage.Dirs {
				switch {
				case d.Missing || d.Expendable:
				case owner == s:
					found[s.ID] = append(found[s.ID], d.Path)
				case s.Voter && storage.Policy == "":
					found[s.ID] = append(found[s.ID], fmt.Sprintf("%s of node %d", d.Path, owner.ID))
				}
			}
		}
	}
	return found
}

func emptiedByTopic(img *controller.Image) (all []status.Emptied) {
	type key struct {
		topic  protocol.UUID
		partly bool
	}
	index := map[key]int{}
	for p := range img.Emptied() {
		k := key{p.ID.Topic, p.Partly}
		if _, ok := index[k]; !ok {
			index[k] = len(all)
			all = append(all, status.Emptied{TopicID: k.topic.String(), Partly: k.partly})
		}
		e := &all[index[k]]
		e.Partitions = append(e.Partitions, p.ID.Partition)
		e.At = time.UnixMilli(max(p.AtMs, e.At.UnixMilli())).UTC()
	}
	return all
}

func describeRecovery(r *controller.AutomaticRecovery) *status.AutomaticRecovery {
	if r == nil {
		return nil
	}
	return &status.AutomaticRecovery{Number: r.Number, At: time.UnixMilli(r.AtMs).UTC(), Nodes: r.Emptied, Partitions: r.Partitions,
		OnlyVoters: r.OnlyVoters, Earlier: describeRecovery(r.Earlier)}
}
