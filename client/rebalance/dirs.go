package rebalance

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
	"weir/internal/report/balance"
)

// badDir is a log directory that is full or offline.
type badDir struct {
	index      int16 // of Broker.Dirs
	offline    bool
	isCordoned bool
}

// IsFull reports whether a directory has little more free space than the reserve, at which Weir rejects
// writes.
func IsFull(d kadm.DescribedLogDir) bool {
	return d.TotalBytes > 0 && d.UsableBytes < min(64<<20, d.TotalBytes/100)+min(2<<20, d.TotalBytes/25)
}

func (l *Layout) addDisks(b *balance.Broker, dirs kadm.DescribedLogDirs) {
	if l.up[b.ID] && len(dirs) == 0 {
		l.Unsized = append(l.Unsized, b.ID)
	}
	accepts := false
	for i, d := range dirs.Sorted() {
		dir := balance.Dir{Name: d.Dir, Closed: d.IsCordoned}
		if d.Err != nil || IsFull(d) {
			dir.Closed, l.badDirs[b.ID] = true, append(l.badDirs[b.ID], badDir{int16(i), d.Err != nil, d.IsCordoned})
		}
		if d.Err == nil && d.TotalBytes > 0 {
			dir.Capacity, dir.Used = d.TotalBytes, d.TotalBytes-d.UsableBytes
		}
		if !d.IsCordoned {
			b.Capacity += dir.Capacity
			b.Used += dir.Used
		}
		b.Dirs, accepts = append(b.Dirs, dir), accepts || !dir.Closed
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if r := (client.Replica{TopicPartition: keyOf(p.Topic, p.Partition), Broker: b.ID}); !p.IsFuture {
				l.Sizes[r], l.dirs[r] = p.Size, int16(i)
			}
		})
	}
	if b.State == balance.Open && !accepts { // an unknown disk may be a full one
		b.State = balance.Closed
	}
}

func (l *Layout) healthOf(p client.TopicPartition, id int32) balance.Health {
	if !l.up[id] {
		return balance.Stopped
	}
	d := l.detail(p)
	for _, bad := range l.badDirs[id] {
		// An offline directory lists no logs, but a new replica may not be listed yet either.
		at, isListed := l.dirs[client.Replica{TopicPartition: p, Broker: id}]
		if isListed && at == bad.index || !isListed && bad.offline && !slices.Contains(l.Running[p].Adding, id) {
			return balance.BadDir
		}
	}
	switch {
	case slices.Contains(d.OfflineReplicas, id) && slices.Contains(l.Metadata.Brokers.NodeIDs(), id):
		return balance.BadDir
	case !slices.Contains(d.ISR, id):
		return balance.Lagging
	}
	return balance.InSync
}

func (l *Layout) addCopies(planned *balance.Partition, p client.TopicPartition) {
	d := l.detail(p)
	planned.Unsized = true
	for _, id := range d.Replicas {
		r := client.Replica{TopicPartition: p, Broker: id}
		at, isListed := l.dirs[r]
		if !isListed {
			at = -1
		}
		held := balance.Copy{Broker: id, Dir: at, Health: l.healthOf(p, id), InISR: slices.Contains(d.ISR, id), Size: l.Sizes[r]}
		isSized := isListed || held.Health != balance.BadDir && !slices.Contains(l.Unsized, id)
		planned.Unsized = planned.Unsized && (!isSized || !held.InISR)
		planned.Copies = append(planned.Copies, held)
	}
}

func (l *Layout) diskPercent() int {
	if l.Status == nil || l.Status.DiskPercent == 0 {
		return balance.DefaultDiskPercent
	}
	return l.Status.DiskPercent
}

// BadDirs describes the log directories that are full or offline.
func (l *Layout) BadDirs() (all []string) {
	for _, b := range l.Brokers {
		for _, bad := range l.badDirs[b.ID] {
			state := "full"
			if bad.offline {
				state = "offline"
			}
			all = append(all, fmt.Sprintf("%s on broker %d is %s", b.Dirs[bad.index].Name, b.ID, state))
		}
	}
	return all
}

// requestDirs tells the brokers in which directories to create the new replicas of moves. They respond
// with REPLICA_NOT_AVAILABLE, and remember the directory (KIP-113). After another error for a partition,
// the directory has become unusable, and the broker chooses one.
func requestDirs(ctx context.Context, c *client.Client, moves []balance.Move) error {
	byBroker := map[int32]kadm.AlterReplicaLogDirsReq{}
	for _, m := range moves {
		for id, dir := range m.Dirs {
			q := byBroker[id]
			q.Add(dir, kadm.TopicsSet{m.Topic: {m.Partition: {}}})
			byBroker[id] = q
		}
	}
	for id, q := range byBroker {
		if _, err := kadm.NewClient(c.Client).AlterBrokerReplicaLogDirs(ctx, id, q); err != nil {
			return fmt.Errorf("cannot choose the log directories of new replicas on broker %d: %w", id, err)
		}
	}
	return nil
}

// SpaceWarnings returns a warning for each disk that a plan may fill too far.
func (l *Layout) SpaceWarnings(plan *Plan) (warnings []string) {
	for _, f := range plan.Overfilled {
		warnings = append(warnings, fmt.Sprintf("the moves may fill log directory %s on broker %d to %d%%, and a full "+
			"disk rejects writes; free some space or add a broker", f.Dir, f.Broker, f.Percent))
	}
	for _, b := range l.Brokers {
		if b.State == balance.Open && b.Capacity == 0 && plan.Bytes() > 0 {
			warnings = append(warnings, fmt.Sprintf("broker %d does not report its free disk space, so check that its "+
				"new replicas fit", b.ID))
		}
	}
	return warnings
}

// reopenFull returns the cluster with its full directories as candidates for replicas, and whether
// there are any. The planner skips such a directory without noticing that a move lacks space.
func (l *Layout) reopenFull(c balance.Cluster) (_ balance.Cluster, found bool) {
	c.Brokers = slices.Clone(c.Brokers)
	for i := range c.Brokers {
		b := &c.Brokers[i]
		for _, bad := range l.badDirs[b.ID] {
			if !bad.offline && !bad.isCordoned && (b.State == balance.Open || b.State == balance.Closed) {
				b.Dirs = slices.Clone(b.Dirs)
				b.State, b.Dirs[bad.index].Closed, found = balance.Open, false, true
			}
		}
	}
	return c, found
}

// Shortage is the part of balancing that lacks free disk space.
type Shortage struct {
	Moves []balance.Move
	Dirs  []balance.Fill // of the brokers that would get the replicas
}

func (l *Layout) shortageOf(moves []balance.Move) *Shortage {
	if len(moves) == 0 {
		return nil
	}
	targets := map[int32]bool{}
	for _, m := range moves {
		for _, id := range m.Adding() {
			targets[id] = true
		}
	}
	s := &Shortage{Moves: moves}
	for _, b := range l.Brokers {
		for _, d := range b.Dirs {
			if targets[b.ID] && d.Capacity > 0 {
				s.Dirs = append(s.Dirs, d.Fill(b.ID))
			}
		}
	}
	return s
}

// Advice says how many moves lack space, where, and what to do.
func (s *Shortage) Advice() string {
	var dirs []string
	for _, f := range s.Dirs[:min(len(s.Dirs), maxNamed)] {
		dirs = append(dirs, f.String())
	}
	if len(s.Dirs) > maxNamed {
		dirs = append(dirs, fmt.Sprintf("%d more", len(s.Dirs)-maxNamed))
	}
	subject := fmt.Sprintf("%d moves lack", len(s.Moves))
	if len(s.Moves) == 1 {
		subject = "1 move lacks"
	}
	return fmt.Sprintf("%s free disk space in %s; free some space or add a broker", subject, strings.Join(dirs, ", "))
}
