package rebalance

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
	"weir/internal/report/balance"
)

// Imbalance is what the commands would change in a cluster.
type Imbalance struct {
	Error   string       `json:"error,omitempty"`   // why the rest is unknown
	Mode    balance.Mode `json:"mode,omitempty"`    // cluster.balance; Kafka has none
	Waiting string       `json:"waiting,omitempty"` // why no automatic move starts
	Running int          `json:"running"`           // reassignments
	// StuckMoves are the running reassignments that cannot make progress.
	StuckMoves []Stuck `json:"stuckMoves,omitempty"`
	// Moves counts the partitions that weir cluster balance would move, by reason.
	Moves   map[string]int `json:"moves,omitempty"`
	Stuck   []Stuck        `json:"stuck,omitempty"`
	Leaving []int32        `json:"leaving,omitempty"` // brokers that are being removed
	// OneReplica are the topics that could have more replicas than the one that they have.
	OneReplica []string `json:"oneReplica,omitempty"`
	BadDirs    []string `json:"badDirs,omitempty"` // see Layout.BadDirs
	NoRack     []int32  `json:"noRack,omitempty"`  // brokers without a rack, if others have one
	// While partitions should move, these get no replicas from automatic moves: the log directories beyond
	// cluster.balance.max.disk.percent, and the brokers whose disk space the controller does not know.
	OverLimit  []balance.Fill `json:"overLimit,omitempty"`
	Unmeasured []int32        `json:"unmeasured,omitempty"`
	// NoSpace counts the further moves that balancing needs, and for which NoSpaceDirs lack free space.
	NoSpace     int            `json:"noSpace,omitempty"`
	NoSpaceDirs []balance.Fill `json:"noSpaceDirs,omitempty"`

	shortage *Shortage
	percent  int  // cluster.balance.max.disk.percent
	replicas int  // that the cluster can give these topics
	lowers   bool // giving all topics that many would take replicas from some
}

// Imbalance compares the layout with a balanced one.
func (l *Layout) Imbalance() *Imbalance {
	if l.Denied != nil {
		return &Imbalance{Error: "the user lacks Describe on the cluster"}
	}
	plan := l.Plan(Goal{})
	im := &Imbalance{Running: len(l.Running), Moves: map[string]int{}, BadDirs: l.BadDirs(), percent: l.diskPercent()}
	if l.Status != nil {
		im.Mode, im.Waiting = l.Status.Mode, l.Status.Waiting
	}
	for _, m := range plan.Moves {
		im.Moves[m.Reason.String()]++
	}
	if im.shortage = plan.NoSpace; im.shortage != nil {
		im.NoSpace, im.NoSpaceDirs = len(im.shortage.Moves), im.shortage.Dirs
	}
	// An internal topic that lacks brokers shrinks when the missing ones are removed.
	im.Stuck = slices.DeleteFunc(plan.Stuck, func(s Stuck) bool {
		return l.FollowsCluster(s.Topic) && strings.HasSuffix(s.Cause, string(balance.NoBroker))
	})
	if l.Status != nil && l.Status.DiskPercent > 0 && im.Mode != balance.Off {
		im.addSpace(l.Brokers, l.Replicas())
	}
	hasRacks := slices.ContainsFunc(l.Brokers, func(b balance.Broker) bool { return b.Rack != "" })
	for _, p := range client.SortedPartitions(l.Running) {
		if why := l.whyStuck(p); why != "" {
			im.StuckMoves = append(im.StuckMoves, Stuck{p.Topic, p.Partition, why})
		}
	}
	for _, b := range l.Brokers {
		if hasRacks && b.Rack == "" && l.up[b.ID] {
			im.NoRack = append(im.NoRack, b.ID)
		}
		if b.State == balance.Leaving {
			im.Leaving = append(im.Leaving, b.ID)
		} else if b.State == balance.Open {
			im.replicas = min(im.replicas+1, 3)
		}
	}
	for _, t := range l.Metadata.Topics.Sorted() {
		if im.replicas > 1 && t.Partitions.NumReplicas() == 1 && !l.FollowsCluster(t.Topic) {
			im.OneReplica = append(im.OneReplica, t.Topic)
		}
		for _, p := range t.Partitions {
			im.lowers = im.lowers || len(p.Replicas) > im.replicas && !l.WouldGrowAgain(t.Topic, im.replicas)
		}
	}
	return im
}

func (im *Imbalance) addSpace(brokers []balance.Broker, replicas map[int32]int) {
	most := 0
	for _, n := range replicas {
		most = max(most, n)
	}
	for _, b := range brokers {
		// The plan has no moves to a broker that is too full for its share.
		if len(im.Moves)+len(im.Stuck) == 0 && (im.Mode != balance.Auto || replicas[b.ID] >= most/2) {
			continue
		}
		if b.Unmeasured && im.Waiting == "" {
			im.Unmeasured = append(im.Unmeasured, b.ID)
		}
		for _, d := range b.Dirs {
			if !d.Closed && d.Capacity > 0 && d.Fill(b.ID).Percent > im.percent {
				im.OverLimit = append(im.OverLimit, d.Fill(b.ID))
			}
		}
	}
}

// maxNamed limits the topics that a note names.
const maxNamed = 5

// Notes returns a sentence for each finding, with the command that helps. flags follows each command.
func (im *Imbalance) Notes(flags string) (notes []string) {
	add := func(format string, a ...any) { notes = append(notes, fmt.Sprintf(format, a...)) }
	if im.Error != "" {
		add("It is unknown whether the cluster is balanced: %s", im.Error)
	}
	for _, id := range im.Leaving {
		add("Broker %d is being removed. To finish: weir brokers remove %d%s", id, id, flags)
	}
	if im.Running > 0 {
		add("Running reassignments: %d.", im.Running)
	}
	if n := len(im.StuckMoves); n > 0 {
		first := im.StuckMoves[0]
		add("Stuck reassignments: %d, such as %s-%d: %s.", n, first.Topic, first.Partition, first.Cause)
	}
	var reasons []string
	for reason := balance.BrokerLeaves; reason <= balance.Leaders; reason++ {
		if n := im.Moves[reason.String()]; n > 0 {
			reasons = append(reasons, fmt.Sprintf("%d because %s", n, reason))
		}
	}
	if len(reasons) > 0 {
		add("The cluster is not balanced. Partitions to move: %s. To move them now: weir cluster balance%s",
			strings.Join(reasons, ", "), flags)
		if im.Waiting != "" {
			add("Automatic moves (cluster.balance=%s) are waiting: %s.", im.Mode, im.Waiting)
		}
	}
	if im.shortage != nil {
		add("The cluster cannot be balanced: %s.", im.shortage.Advice())
	}
	if n := len(im.Stuck); n > 0 {
		add("Partitions that cannot get their replicas: %d, such as %s-%d: %s.", n, im.Stuck[0].Topic,
			im.Stuck[0].Partition, im.Stuck[0].Cause)
	}
	if n := len(im.OverLimit); n > 0 {
		add("Log directories whose disks are over %d%% full, counting other programs' files: %d, such as %s. Automatic "+
			"moves to them are waiting. Free some space, add a broker, or raise cluster.balance.max.disk.percent.",
			im.percent, n, im.OverLimit[0])
	}
	for _, id := range im.Unmeasured {
		add("Automatic moves to broker %d are waiting: it has not reported the space of each log directory.", id)
	}
	for _, dir := range im.BadDirs {
		add("Log directory %s. Free some space, or stop the broker, repair the disk and start it again. It may have the only "+
			"complete copy of a partition, so keep its files if you replace it.", dir)
	}
	for _, id := range im.NoRack {
		add("Broker %d has no rack, so balancing assumes that it shares one with every other broker. Set broker.rack, "+
			"and restart it.", id)
	}
	if n := len(im.OneReplica); n > 0 {
		which, named := "", strings.Join(im.OneReplica[:min(n, maxNamed)], " ")
		if n > maxNamed && im.lowers {
			which = " to the first of them (--json lists all)"
		} else if n > maxNamed {
			named = "--all"
		}
		add("Topics with replication factor 1, which one disk failure can destroy: %d. To add replicas%s: weir "+
			"topics set-replicas %d %s%s",
			n, which, im.replicas, named, flags)
	}
	return notes
}

// HiddenReplicas returns how many replicas belong to topics that the user may not describe, as far
// as the controller says. Running reassignments make the count uncertain, so it is then 0.
func (l *Layout) HiddenReplicas() (n int) {
	if len(l.Running) > 0 {
		return 0
	}
	for _, replicas := range l.Replicas() {
		n += replicas
	}
	l.Metadata.Topics.EachPartition(func(p kadm.PartitionDetail) { n -= len(p.Replicas) })
	return max(n, 0)
}
