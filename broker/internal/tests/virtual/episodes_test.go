//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/memnet"
	"weir/internal/testkit/workload"
)

// episode is a part of a random schedule. Afterwards, all links are healed and all nodes started.
//
// Episodes stay within the fault model: with min.insync.replicas=2, at most one node loses
// acknowledged records until all are in sync again. TestRandomRestores goes beyond that.
type episode struct {
	*Cluster
	*rand.Rand
}

var episodes = []struct {
	name string
	run  func(episode)
}{
	{"a node is down", episode.outage},
	{"a node is isolated", episode.isolation},
	{"a link is cut", episode.cutLink},
	{"slow links", episode.slowLinks},
	{"crash loop", episode.crashLoop},
	{"overlapping faults", episode.storm},
	{"overlapping faults", episode.storm},
	{"overlapping faults during moves", episode.stormDuringMoves},
	{"overlapping faults with a bad disk", episode.stormWithBadDisk},
	{"overlapping faults with a bad disk", episode.stormWithBadDisk},
	{"overlapping faults while a node joins", episode.stormWhileJoining},
	{"a node needs a snapshot", episode.farBehind},
	{"nodes fail in turn", episode.lastStanding},
	{"all nodes crash", episode.blackout},
	{"crash while logs move", episode.crashDuringLogMoves},
	{"lost disk", episode.lostDisk},
	{"all nodes crash, and one loses its disk", episode.blackoutWithLostDisk},
	{"full disk", episode.fullDisk},
	{"a node is lost while the disks are small", episode.smallDisks},
	{"failed directory", episode.failedDir},
	{"flipped bit", episode.flippedBit},
	{"new address", episode.newAddress},
	{"older copy", episode.olderCopy},
	{"rolling restart", episode.Roll},
	{"a broker is replaced", episode.replace},
}

func pick[T any](e episode, choices ...T) T { return choices[e.Uint64()%uint64(len(choices))] }

// upTo returns a duration of which each order of magnitude is equally likely, down to a thousandth.
func (e episode) upTo(limit time.Duration) time.Duration {
	return time.Duration(float64(limit) * math.Pow(1000, -e.Float64())).Round(100 * time.Microsecond)
}

// length is the duration of a fault. Some outlast the 15 minutes after which a node counts as dead.
func (e episode) length() time.Duration {
	if e.IntN(25) == 0 {
		return 17 * time.Minute
	}
	return e.upTo(3 * time.Minute)
}

// victim returns a node, and prefers the controller.
func (e episode) victim() int32 {
	if e.IntN(3) == 0 {
		return e.Controller()
	}
	return pick(e, e.Nodes()...)
}

// brokerVictim is victim for an episode that needs partitions.
func (e episode) brokerVictim() int32 {
	if e.options.Controllers > 0 {
		return pick(e, e.Brokers()...)
	}
	return e.victim()
}

// anyCrash returns a kind of crash that loses no acknowledged record, however many nodes have it.
func (e episode) anyCrash() Crash {
	if slices.Contains(e.options.Set, flushEach) {
		return pick(e, Kill, PowerFailure, PowerFailure)
	}
	return Kill
}

// end stops or crashes a node.
func (e episode) end(id int32, how Crash) {
	switch e.IntN(4) {
	case 0:
		e.Stop(id)
	case 1:
		e.CrashMidway(how, id, 1+e.IntN(40))
	default:
		e.Crash(how, id)
	}
}

// without lets the cluster work without a node. Half of the short faults have no check, because it
// would prolong them until the failover has ended.
func (e episode) without(id int32) {
	if d := e.length(); d < 10*time.Second && e.IntN(2) == 0 {
		e.Sleep(d)
	} else {
		e.ExpectWrites(d, 2, e.Nodes(id)...)
	}
}

func (e episode) outage() {
	id := e.victim()
	e.end(id, pick(e, Kill, PowerFailure))
	e.without(id)
}

func (e episode) isolation() {
	id := e.victim()
	switch e.IntN(4) {
	case 0:
		e.Block(id, e.Nodes(id)...)
	case 1:
		for _, other := range e.Nodes(id) {
			e.Block(other, id)
		}
	case 2:
		e.Cut(id, append(e.Nodes(id), Clients)...)
	default:
		e.Isolate(id)
	}
	e.propose(id)
	e.without(id)
	if e.IntN(2) == 0 { // while it truncates its logs
		e.CrashMidway(pick(e, Kill, PowerFailure), id, 1+e.IntN(60), e.Heal)
	}
}

// propose leaves a controller that was just cut off with an entry that it cannot commit.
func (e episode) propose(id int32) {
	if isDedicated(id) {
		return // clients have no credentials for it
	}
	client := e.newClient(kgo.SeedBrokers(e.addresses(id)...))
	defer client.Close()
	ctx, cancel := context.WithTimeout(e.Context(), 100*time.Millisecond)
	defer cancel()
	e.Logf("change a config through node %d: %v", id, changeConfig(ctx, client.SeedBrokers()[0], probeTopic, e.IntN(1e6)))
}

func (e episode) cutLink() {
	from := e.victim()
	to := pick(e, append(e.Nodes(from), Clients)...)
	pick(e, e.Cut, e.Block, e.BlockDials)(from, to)
	e.probe(e.length(), 3, e.Nodes(from, to))
}

func (e episode) degradeLinks() {
	for _, id := range e.Nodes() {
		e.SetLinks([]int32{id}, append(e.Nodes(), Clients), memnet.Link{
			Delay:     pick[time.Duration](e, 1, 5, 30, 90, 150) * time.Millisecond,
			Bandwidth: pick(e, 200_000, 10_000_000),
			Loss:      pick(e, 0, 0.05, 0.3, 1),
		})
	}
}

func (e episode) slowLinks() {
	e.degradeLinks()
	e.ExpectWrites(e.length(), 3, e.Nodes()...)
	e.Burst()
	e.outage()
	e.Start(e.Nodes()...)
	e.AwaitInSync()
}

func (e episode) crashLoop() {
	id := e.victim()
	for range 2 + e.IntN(5) {
		e.CrashMidway(pick(e, Kill, PowerFailure), id, 1+e.IntN(60))
		e.Sleep(e.upTo(10 * time.Second))
		e.Start(id)
	}
}

func (e episode) crashDuringLogMoves() {
	id := e.victim()
	e.CrashMidway(pick(e, Kill, PowerFailure), id, 1+e.IntN(300), func() { e.moveLogs(id) })
}

// moveLogs does nothing with one log directory. The request may fail because of a fault.
func (e episode) moveLogs(id int32) {
	if e.options.TwoDirs && !isDedicated(id) {
		e.Logf("result: %v", e.MoveLogs(id))
	}
}

func (e episode) farBehind() {
	id := e.victim()
	e.end(id, pick(e, Kill, PowerFailure))
	e.GrowMetadata(e.Brokers(id)[0], probeTopic)
	e.Start(id)
	e.CrashMidway(pick(e, Kill, PowerFailure), id, 1+e.IntN(80))
	e.stormAround(id)
}

func (e episode) storm() { e.stormAround(e.victim()) }

func (e episode) stormWithBadDisk() {
	id := e.victim()
	switch e.IntN(3) {
	case 0:
		defer e.FillDisk(id)()
		e.stormAround(id)
	case 1:
		defer e.FailDir(id, e.anyDir())()
		e.stormAround(id)
		e.Stop(id)
	default:
		if isDedicated(id) {
			id = e.brokerVictim()
		}
		e.flipBit(id)
		e.stormAround(id)
		e.Heal()
		e.Start(e.Nodes()...)
		e.AwaitReady(e.Nodes()...)
		e.Scrub(id)
	}
}

func (e episode) stormWhileJoining() {
	lossy := e.victim()
	e.Add()
	e.Sleep(e.upTo(time.Second))
	e.stormAround(lossy)
	e.calm()
	e.Remove(e.brokerVictim())
}

// calm ends the faults of nodes and links, and waits for the cluster.
func (e episode) calm() {
	e.Heal()
	e.Start(e.Nodes()...)
	e.AwaitInSync()
}

// stormAround injects faults without waiting for the cluster, which may lose its quorum. Only one node
// loses acknowledged records.
func (e episode) stormAround(lossy int32) {
	if e.IntN(2) == 0 {
		e.degradeLinks()
	}
	for range 4 + e.IntN(16) {
		id := pick(e, e.Nodes()...)
		switch e.IntN(11) {
		case 0:
			e.end(lossy, PowerFailure)
		case 1:
			e.end(id, e.anyCrash())
		case 2:
			e.Isolate(id)
			e.propose(id)
		case 3:
			pick(e, e.Cut, e.Block)(id, pick(e, append(e.Nodes(id), Clients)...))
		case 4:
			e.Heal()
		case 5:
			e.Start(id)
		case 6:
			e.moveLogs(id)
		case 7:
			e.end(id, e.anyCrash())
			if e.IntN(3) == 0 {
				e.ChangeAddress(id)
			}
			e.Start(id)
		default:
			e.Start(e.Nodes()...)
		}
		e.Sleep(e.upTo(time.Minute))
		e.Burst()
	}
}

// stormDuringMoves reassigns all partitions. With three nodes, that only changes the preferred leaders.
func (e episode) stormDuringMoves() {
	lossy := e.victim()
	e.degradeLinks()
	r := rand.New(rand.NewPCG(e.Uint64(), 0))
	e.Reassign(func() []int32 {
		ids := e.Brokers()
		r.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
		return ids[:3]
	})
	e.Sleep(e.upTo(time.Second))
	e.stormAround(lossy)
}

// lastStanding shrinks the ISRs until the last node loses power. The nodes return in any order.
func (e episode) lastStanding() {
	ids := e.Brokers()
	for i, at := range e.Perm(len(ids)) {
		if i == len(ids)-1 {
			e.Crash(PowerFailure, ids[at])
		} else {
			e.end(ids[at], e.anyCrash())
		}
		e.Sleep(e.upTo(time.Minute))
		e.Burst()
	}
	e.startInTurn()
}

func (e episode) blackout() {
	e.Crash(e.anyCrash(), e.Nodes()...)
	e.startInTurn()
}

// The partitions that the victim led need an unclean election. That loses nothing, because the other
// replicas were in sync.
func (e episode) blackoutWithLostDisk() {
	id := e.victim()
	e.Crash(e.anyCrash(), e.Nodes()...)
	e.Wipe(id)
	e.startInTurn()
	e.awaitStarted(e.Nodes()...)
	e.Sleep(e.upTo(time.Minute))
	e.ElectUnclean()
}

func (e episode) startInTurn() {
	for _, at := range e.Perm(len(e.Nodes())) {
		e.Sleep(e.upTo(2 * time.Minute))
		e.Start(e.Nodes()[at])
	}
}

func (e episode) lostDisk() {
	id := e.victim()
	e.end(id, PowerFailure)
	e.Wipe(id)
	e.without(id)
}

func (e episode) fullDisk() {
	id := e.victim()
	free := e.FillDisk(id)
	e.without(id)
	if e.IntN(3) == 0 {
		e.end(id, Kill)
		e.Start(id)
		e.without(id)
	}
	free()
}

// smallDisks leaves too little space to rebuild all replicas of a lost node.
func (e episode) smallDisks() {
	each := func(do func(id int32, dir string)) {
		for _, id := range e.Brokers() {
			for _, path := range e.logDirs(id) {
				do(id, filepath.Base(path))
			}
		}
	}
	createBulk(e.Cluster, 6, 3, 3<<10)
	e.Stop(e.Nodes()...)
	bulkMiB := func(id int32, dir string) int64 {
		logs, err := filepath.Glob(filepath.Join(e.node(id).disk.Dir(), dir, bulkTopic+"-*"))
		e.Must(err)
		return 3 * int64(len(logs))
	}
	fitsMiB := map[string]int64{}
	each(func(id int32, dir string) {
		mib, percent := pick[int64](e, 48, 64), pick[int64](e, 74, 79, 79)
		e.SizeDir(id, dir, mib, percent)
		fitsMiB[fmt.Sprint(id, dir)] = bulkMiB(id, dir) + mib*(82-percent)/100
	})
	e.calm()
	id := e.brokerVictim()
	e.end(id, Kill)
	e.ExpectWrites(17*time.Minute, 2, e.Nodes(id)...)
	each(func(id int32, dir string) {
		// The workload alone may take a disk beyond the limit, and its logs may move away.
		if percent := e.DirPercent(id, dir); percent > 82 && bulkMiB(id, dir) > fitsMiB[fmt.Sprint(id, dir)] {
			e.Errorf("%s of node %d is %d%% full", dir, id, percent)
		}
		e.SizeDir(id, dir, 0, 0)
	})
	e.calm()
	admin := kadm.NewClient(e.newClient())
	defer admin.Close()
	_, err := admin.DeleteTopic(e.Context(), bulkTopic)
	e.Must(err)
}

// failedDir ends with a restart, which an offline directory needs.
func (e episode) failedDir() {
	id := e.victim()
	repair := e.FailDir(id, e.anyDir())
	e.without(id)
	e.Stop(id)
	repair()
}

func (e episode) anyDir() string {
	if e.options.TwoDirs {
		return pick(e, "data", "data2", "data2")
	}
	return "data"
}

// flipBit restarts a node with a damaged batch.
func (e episode) flipBit(id int32) {
	e.end(id, Kill)
	if !e.FlipBit(id, pick(e, workload.Topic, workload.CompactedTopic, workload.TieredTopic, "__consumer_offsets", "__transaction_state")) {
		e.FlipBit(id, probeTopic)
	}
	e.Start(id)
}

func (e episode) flippedBit() {
	id := e.brokerVictim()
	e.flipBit(id)
	e.AwaitReady(id)
	e.Scrub(id) // instead of waiting a week for it
}

func (e episode) newAddress() {
	id := e.victim()
	e.end(id, pick(e, Kill, PowerFailure))
	e.ChangeAddress(id)
	e.without(id)
}

func (e episode) olderCopy() {
	id := e.victim()
	e.Stop(id)
	restore := e.Backup(id)
	e.Start(id)
	e.AwaitInSync()
	e.Sleep(e.length())
	e.Burst()
	e.end(id, Kill)
	restore()
	e.without(id)
}

func (e episode) replace() {
	old := e.brokerVictim()
	if e.IntN(2) == 0 {
		e.end(old, PowerFailure)
		e.ExpectWrites(30*time.Second, 2, e.Nodes(old)...)
		e.AwaitReady(e.Add())
	} else {
		e.AwaitReady(e.Add())
		e.Balance()
		e.SetReplicas(4, workload.Topic)
		e.SetReplicas(3, workload.Topic)
	}
	e.Remove(old)
}
