package recovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"

	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/remote/tier"
	"weir/broker/internal/replication/replica"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/membership/stream"
)

// Options has the fields of broker.RecoveryOptions.
type Options struct {
	Restore, NewCluster bool
	SameAddresses       bool
	Nodes               []string
	Without             []int32
	Prefer              *int32
	Adopt               []string
}

// Summary has the fields of broker.Recovery.
type Summary struct {
	ClusterID       string
	NodeID          int32
	Survivors       []int32
	Lost            []int32
	Source          int32
	Entries         int64
	AtRisk, Offline []string

	Stopped, Abandoned           []int32
	LostEntries                  int64
	Empty                        []string
	Moved, SetAside, Borrowed    []string
	Unknown, Adopted, Unreadable []string
	Retained                     []string
	NewClusterID                 string
	Histories                    []string
}

// Order is what a recovery changes on a stopped node. Nodes send it to each other as JSON.
type Order struct {
	Address     string // at which the node was reached; "" for the one that runs the command
	Node        quorum.Survivor
	Relocations []replica.Relocation
	Recovery    quorum.Recovery
	Metadata    raft.Copy
}

// Plan is a recovery that has changed nothing yet.
type Plan struct {
	Summary
	// Orders end with the new voter's, so that it cannot lead nodes that still have abandoned logs.
	Orders []Order
	// Automatic is the zero value for a command's plan.
	Automatic controller.AutomaticRecovery

	relocations  map[int32][]replica.Relocation
	logsAreNewer bool // than the metadata
}

// Request is the input of NewPlan.
type Request struct {
	Options
	Self         quorum.Remains // with its image
	Ask          Ask
	Standbys     func() []string // the addresses of those that have called this node
	Settings     *config.Static
	NowMs        int64
	NewClusterID string // used with NewCluster

	automatic  *controller.AutomaticRecovery // nil for a command
	onlyVoters bool                          // see Automatic.IsFirst
}

// ErrMissing reports that a restore lacks nodes, which may be about to start.
var ErrMissing = errors.New("not all nodes take part")

// NewPlan asks the nodes and decides. It fails if the cluster needs no recovery, if a node runs whose data cannot be
// compared, or if the operator has to choose.
func NewPlan(ctx context.Context, q Request) (*Plan, error) {
	all, err := takeInventory(ctx, q)
	if err != nil {
		return nil, err
	}
	q.Restore = q.Restore || q.NewCluster || len(q.Adopt) > 0 || slices.ContainsFunc(all[1:], isStopped)
	if q.Prefer != nil && all.find(*q.Prefer) == nil {
		return nil, fmt.Errorf("%w: node %d of --prefer does not respond", ErrMissing, *q.Prefer)
	}
	best, err := all.chooseHistory(q.Prefer)
	if err != nil {
		return nil, err
	}
	metadata, err := all.readMetadata(ctx, q.Ask, best)
	if err != nil {
		return nil, err
	}
	img, err := metadata.Image()
	if err != nil {
		return nil, fmt.Errorf("metadata of node %d: %w", best.Node, err)
	}
	isNew := img.ClusterID == ""
	if isNew {
		if img, err = all.newMetadata(q); err != nil {
			return nil, err
		}
	}
	p := &Plan{Summary: all.summarize(metadata, img), relocations: map[int32][]replica.Relocation{}}
	if p.Source = best.Node; isNew {
		p.Unreadable = append(p.Unreadable, "all nodes: the whole metadata, with the configs, users and ACLs")
	}
	p.logsAreNewer = slices.ContainsFunc(all, func(m *member) bool {
		return !m.abandoned && (m.Damage != "" && m.Synced > metadata.Index || slices.ContainsFunc(m.openMarks(best), img.Lacks))
	})
	if err := p.check(q, all, metadata, img); err != nil {
		return nil, err
	}
	if img, err = p.recoverImage(q, all, metadata, img); err != nil {
		return nil, err
	}
	return p, p.writeOrders(q, all, metadata, img)
}

func isStopped(m *member) bool { return m.Stopped }

// readMetadata returns the copy of best with its image, and with what others have beyond their own damage.
func (all members) readMetadata(ctx context.Context, ask Ask, best *member) (raft.Copy, error) {
	c := best.Copy
	if best.reachedAt != "" {
		whole, err := ask(ctx, best.reachedAt, true)
		if err == nil && (whole == nil || whole.Survivor() != best.Survivor()) {
			err = fmt.Errorf("node %d has stopped or changed: run the command again", best.Node)
		}
		if err != nil {
			return c, err
		}
		c = whole.Copy
	}
	var others []raft.Copy
	for _, m := range all {
		if !m.abandoned && !c.History.Reuses(m.Mark) && !slices.ContainsFunc(m.marks(), c.History.Refutes) {
			others = append(others, m.Copy)
		}
	}
	return c.Extend(others)
}

func (all members) summarize(metadata raft.Copy, img *controller.Image) Summary {
	s := Summary{
		ClusterID: img.ClusterID, NodeID: all[0].Node, Survivors: all.ids(), Entries: metadata.Index,
		Stopped: all.where(isStopped).ids(), Abandoned: all.where(func(m *member) bool { return m.abandoned }).ids(),
		Histories: all.describeHistories(),
	}
	for _, server := range metadata.Servers {
		s.Lost = append(s.Lost, server.ID)
	}
	for _, b := range img.Brokers() {
		s.Lost = append(s.Lost, b.ID)
	}
	slices.Sort(s.Lost)
	s.Lost = slices.DeleteFunc(slices.Compact(s.Lost), func(id int32) bool { return all.find(id) != nil })
	for _, m := range all {
		if m.Damage != "" {
			s.Unreadable = append(s.Unreadable, fmt.Sprintf("node %d: %s", m.Node, m.Damage))
			s.LostEntries = max(s.LostEntries, m.Synced-metadata.Index)
		}
		for _, what := range m.Unreadable {
			s.Unreadable = append(s.Unreadable, fmt.Sprintf("node %d: %s", m.Node, what))
		}
		for _, mark := range slices.Concat(m.Marks, m.BucketMarks) {
			if mark.Term >= img.RecoveryTerm() && img.Lacks(mark) {
				s.LostEntries = max(s.LostEntries, 1, (mark.Offset-metadata.Index)%skippedEntries)
			}
		}
	}
	return s
}

// skippedEntries is what a recovery adds to the end of the metadata log. Lost nodes may have gone further than any
// survivor knows.
const skippedEntries = 100_000_000

// recoverImage returns the metadata with which the cluster continues.
func (p *Plan) recoverImage(q Request, all members, metadata raft.Copy, img *controller.Image) (_ *controller.Image, err error) {
	r := controller.Recovery{
		Survivors: p.Survivors, Copies: map[controller.PartitionID][]controller.LogCopy{}, Epochs: map[controller.PartitionID]int32{},
		Inspected: all.where(func(m *member) bool { return len(m.Unreadable) == 0 }).ids(),
	}
	end, term := metadata.Index, metadata.Term
	for _, m := range all {
		end, term = max(end, m.Index, m.Synced), max(term, m.HighestTerm)
		for _, mark := range slices.Concat(m.Marks, m.BucketMarks) {
			end, term = max(end, mark.Offset), max(term, int64(mark.Term))
		}
	}
	if term += controller.RecoveryTerms; term > math.MaxInt32 {
		return nil, errors.New("the cluster has used up its controller epochs: migrate its records to a new cluster")
	}
	r.Offset = end + skippedEntries
	r.Term = controller.Term{Number: int32(term), ID: rand.Uint64() | 1, AfterOffset: metadata.Index, AfterTerm: int32(metadata.Term)}

	found := all.sortLogs(img)
	var records []controller.Record
	for t := range img.Topics() {
		var leading []logCopy
		for n := range t.Partitions {
			id := controller.PartitionID{Topic: t.ID, Partition: int32(n)}
			for _, l := range found.known[id] {
				r.Epochs[id] = max(r.Epochs[id], l.LastEpoch)
			}
			usable := p.chooseCopies(found.known[id])
			for _, l := range usable {
				r.Copies[id] = append(r.Copies[id], controller.LogCopy{Broker: l.on.Node, Dir: l.Dir, LogLength: l.length()})
			}
			if _, internal := controller.InternalTopics[t.Name]; len(usable) > 0 {
				leading = append(leading, usable[0])
			} else if !internal {
				p.Empty = append(p.Empty, fmt.Sprintf("%s-%d", t.Name, n))
			}
		}
		records = append(records, p.liftRetention(q, img, t, leading)...)
	}
	for _, which := range q.Adopt {
		if img, err = p.adopt(img, found, which); err != nil {
			return nil, err
		}
	}
	p.Unknown = found.describeUnknown()

	if img.Vote(p.NodeID).State != controller.VoteAdded && len(q.Settings.Voters()) == 0 {
		records = append(records, controller.Vote{State: controller.VoteChosen}.Records(p.NodeID)...)
	}
	if q.automatic != nil {
		all.judgeLogs(img, metadata.Servers, &r, p.logsAreNewer)
		q.automatic.Partitions, q.automatic.OnlyVoters = len(r.AtRisk), r.OnlyVoters
		if len(r.AtRisk) == 0 {
			q.automatic.Earlier = img.AutomaticRecovery().LastLossy()
		}
		records = append(records, q.automatic.Record())
	}
	if q.NewCluster {
		r.ClusterID, p.NewClusterID = q.NewClusterID, q.NewClusterID
		records = slices.Concat(records, controller.PauseFollowing(img), tier.CopyRecords(img, func(id controller.PartitionID) int64 {
			if len(r.Copies[id]) == 0 {
				return 0
			}
			return r.Copies[id][0].End
		}))
	}
	if img, _, err = controller.Merge(img, records, img.Offset, img.Epoch); err != nil {
		return nil, err
	}
	img, loss, err := r.Apply(img)
	p.AtRisk, p.Offline, p.Moved = loss.AtRisk, loss.Offline, loss.Moved
	return img, err
}

// keptGenerations bounds Recovery.Contains. A volume that has missed more automatic recoveries needs a restore.
const keptGenerations = 32

func (p *Plan) writeOrders(q Request, all members, old raft.Copy, img *controller.Image) error {
	last := all.lastRecovery()
	next := quorum.Recovery{
		Generation: last.Generation.Next(rand.Uint32()), Marks: map[int32][]controller.Mark{}, Stopped: p.Stopped,
	}
	if q.automatic != nil {
		next.Contains = map[stream.Generation]int64{all.find(p.Source).Recovery.Generation: old.Index}
		maps.Copy(next.Contains, last.Contains)
		if ends := slices.Sorted(maps.Values(next.Contains)); len(ends) > keptGenerations {
			maps.DeleteFunc(next.Contains, func(_ stream.Generation, end int64) bool { return end < ends[len(ends)-keptGenerations] })
		}
	}
	if p.NewClusterID != "" {
		next.Clusters = slices.Concat(last.Clusters, []string{p.ClusterID, p.NewClusterID})
	}
	var servers []raft.Server
	for _, m := range all {
		servers = append(servers, raft.Server{ID: m.Node, Address: m.Address, Voter: m.Node == p.NodeID})
		// If an older backup of the node is put back, only another recovery can undo the fences in the bucket.
		if !m.Stopped || len(m.BucketMarks)+len(m.Unreadable) == 0 { // an unreadable bucket may have marks
			next.Survivors = append(next.Survivors, m.Survivor())
		}
		if !m.abandoned {
			next.Marks[m.Node] = m.marks()
		}
	}
	metadata, err := raft.CopyOf(img, servers)
	for _, m := range slices.Backward(all) {
		switch {
		case m.Stopped:
			p.Orders = append(p.Orders, Order{m.reachedAt, m.Survivor(), p.relocations[m.Node], next, metadata})
		case m.abandoned || len(p.relocations[m.Node]) > 0 || old.History.Reuses(m.Mark):
			return fmt.Errorf("the data of node %d must be changed: %s", m.Node, quorum.UseStandby)
		}
	}
	return err
}
