//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
)

// volumeHistory draws mistakes with volumes and recreations of containers, and knows what must survive them.
type volumeHistory struct {
	*Cluster
	*witnesses
	rand      *rand.Rand
	waits     bool             // lost.data.policy=wait
	isKnown   bool             // the configs identify the cluster
	unmounted map[int32]func() // mounts the volume of a node that runs without it
}

// TestVolumeHistories checks the properties of decision 0038. WEIR_VIRTUAL_SOAK draws more histories.
func TestVolumeHistories(t *testing.T) {
	all := append(slices.Clone(layouts[1:]), layout{name: "secured controller", options: Options{Nodes: 2, Controllers: 1}})
	count := len(all)
	if os.Getenv("WEIR_VIRTUAL_SOAK") != "" {
		count *= 12
	}
	for i := range count {
		if !isSampled(t, i, testenv.Rounds(3, 1)) {
			continue
		}
		l, r := all[i%len(all)], rand.New(rand.NewPCG(testseed.Get(t), uint64(i)))
		t.Run(fmt.Sprint(i, " ", l.name), func(t *testing.T) {
			brokers := 3
			if l.options.Nodes > 0 {
				brokers = l.options.Nodes
			}
			o := inImage(l.options, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
				"allow.everyone.if.no.acl.found=true", "transaction.state.log.min.isr=1", "auto.create.topics.enable=false",
				fmt.Sprint("offsets.topic.replication.factor=", brokers), fmt.Sprint("transaction.state.log.replication.factor=", brokers))
			// As in Kafka, voters that bootstrap together must be super users.
			if !strings.HasPrefix(l.name, "ZooKeeper") && !strings.HasSuffix(l.name, "one seed") || r.IntN(2) == 0 {
				o.Set = append(o.Set, "super.users=User:ANONYMOUS;User:admin")
			}
			if r.IntN(2) == 0 {
				o.Set = append(o.Set, fixedClusterID)
			}
			h := &volumeHistory{rand: r, waits: r.IntN(5) == 0, unmounted: map[int32]func(){}}
			h.isKnown = slices.Contains(o.Set, fixedClusterID) || strings.HasPrefix(l.name, "ZooKeeper")
			if h.waits {
				o.Set = append(o.Set, "lost.data.policy=wait")
			}
			Run(t, o, func(c *Cluster) { h.Cluster = c; h.play() })
		})
	}
}

func (h *volumeHistory) play() {
	volumes := h.rand.IntN(3) // none, some or all
	h.Stop(h.Nodes()...)
	for _, id := range h.Nodes() {
		h.node(id).isExpendable = !h.waits && h.rand.IntN(2) >= volumes
		h.Logf("node %d has a named volume: %t", id, !h.node(id).isExpendable)
	}
	h.Start(h.Nodes()...)
	h.AwaitInSync()
	if h.waits {
		h.AllowFailedLogins() // a second cluster keeps running, and its controller does not know the first one's brokers
	}
	h.witnesses = h.startWitnesses(h.rand.IntN(2) == 0)
	for range 3 + h.rand.IntN(2) {
		h.step()
	}
	h.undo(h.shuffled(slices.Sorted(maps.Keys(h.unmounted))), true)
	h.AwaitInSync()
	h.verify()
	h.recreateMajority()
	if h.Logged("has exited: ") > 0 {
		h.Errorf("a node has needed a restart policy")
	}
}

func (h *volumeHistory) shuffled(ids []int32) []int32 {
	h.rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids
}

// step replaces the directories of some nodes. Those with named volumes get them back, or they are given up.
func (h *volumeHistory) step() {
	emptied := h.shuffled(h.Nodes())[:1+h.rand.IntN(len(h.Nodes()))]
	o := []order{othersRun, together, emptyFirst, othersFirst}[h.rand.IntN(4)]
	mistaken := slices.DeleteFunc(slices.Clone(emptied), func(id int32) bool { return h.node(id).isExpendable })
	others, voters := h.Nodes(emptied...), h.Voters(1)
	isRemoved := len(mistaken) > 0 && h.rand.IntN(3) == 0 // docker volume rm
	keepers := h.Nodes(emptied...)                        // of their data, in the end
	if !isRemoved {
		keepers = append(keepers, mistaken...)
	}
	h.Logf("STEP: %s; emptied %v, of which %v have named volumes; those are removed: %t", o, emptied, mistaken, isRemoved)
	h.mustKeepAll()
	began := time.Now()

	complete := slices.DeleteFunc(slices.Clone(keepers), isDedicated)
	if len(others) > 0 && h.rand.IntN(2) == 0 {
		lags := others[h.rand.IntN(len(others))]
		h.Stop(lags)
		h.Sleep(20 * time.Second)
		if complete = slices.DeleteFunc(complete, func(id int32) bool { return id == lags }); len(complete) > 0 {
			h.mustKeepAll()
		}
		o = []order{together, emptyFirst, othersFirst}[h.rand.IntN(3)]
	}
	aside, recoveries := h.countSetAside(keepers), h.Logged("recovered the cluster")
	if o != othersRun {
		h.Stop(h.Nodes()...)
	}
	h.Stop(emptied...)
	for _, id := range emptied {
		if slices.Contains(mistaken, id) && !isRemoved {
			h.unmounted[id], h.node(id).isExpendable = h.Backup(id), true
		}
		h.Wipe(id)
	}
	logged, mayYield := len(h.read(h.log)), !h.waits
	if first := map[order][]int32{emptyFirst: emptied, othersFirst: others}[o]; first != nil {
		h.Start(first...)
		h.Sleep(12 * time.Second)
		if h.useSecondCluster(o, emptied) {
			mayYield = h.isKnown // nodes with named volumes need that
		}
	}
	h.Start(h.Nodes()...)
	h.Sleep(75 * time.Second) // longer than the registration timeout

	// Empty voters elect nobody, and nothing continues without a volume.
	left := slices.DeleteFunc(slices.Clone(voters), func(id int32) bool { return slices.Contains(emptied, id) })
	if len(mistaken) > 0 && len(others) > 0 && 2*len(left) <= len(voters) {
		if h.Logged("recovered the cluster") > recoveries || o != othersRun && h.checkReady(others[:1]) == nil {
			h.Errorf("the cluster has continued without the volumes of nodes %v", mistaken)
		}
		if len(h.remedies(logged)) == 0 {
			h.Errorf("the cluster waits, but no node names a remedy")
		}
	}
	// A node may stay without its volume into the next step, if the cluster has made up for that.
	switch {
	case isRemoved:
		h.followRemedies(logged, emptied, mayYield)
	case len(mistaken) > 0 && (h.waits || len(mistaken) < len(h.unmounted) || len(others) == 0 || len(complete) <= len(mistaken) || !h.isHealthy() || h.rand.IntN(2) == 0):
		h.undo(mistaken, h.rand.IntN(2) == 0)
	}
	h.AwaitInSync()
	if now := h.countSetAside(keepers); len(h.unmounted) == 0 && now != aside {
		h.Errorf("nodes %v have had data, but now have %d set-aside directories instead of %d", keepers, now, aside)
	}
	switch survivors := h.Brokers(emptied...); {
	case len(keepers) == 0:
		clear(h.unmounted) // they belong to no cluster any more
		h.startOver()
	case len(slices.DeleteFunc(slices.Clone(keepers), isDedicated)) == 0:
		h.expectReportedLoss()
		h.forgetRecords()
	case o == othersRun && len(survivors) > 0: // they have stayed in sync
		h.mustKeepAll()
	case len(h.Brokers(keepers...)) > 0: // a log was given up, perhaps with the marker of a transaction that had just ended
		h.transfers.excuse(began.Add(-time.Second))
	}
	h.loseUnreplicated(h.Brokers(keepers...))
	h.verify()
}

// recreateMajority causes an automatic recovery while a broker and its clients keep running, which few steps draw.
func (h *volumeHistory) recreateMajority() {
	voters := h.shuffled(h.Voters(1))
	emptied := slices.Sorted(slices.Values(voters[:len(voters)/2+1]))
	if len(h.Brokers(emptied...)) == 0 {
		return
	}
	h.Logf("STEP: %s; emptied the voters %v for good", othersRun, emptied)
	logged := len(h.read(h.log))
	h.Stop(emptied...)
	// A sole seed must yield before it admits a node, which without super users could get no join request until its restart.
	for _, id := range emptied {
		h.Wipe(id)
		h.Start(id)
		h.Sleep(5 * time.Second)
	}
	h.Sleep(15 * time.Second)
	h.followRemedies(logged, emptied, !h.waits)
	h.AwaitInSync()
	h.mustKeepAll()
	h.loseUnreplicated(h.Brokers(h.Nodes(emptied...)...))
	h.verify()
}

func (h *volumeHistory) countSetAside(ids []int32) (count int) {
	for _, id := range ids {
		count += len(h.setAside(id))
	}
	return count
}

// useSecondCluster creates a topic in the cluster that emptied nodes may have bootstrapped, as an init container would.
func (h *volumeHistory) useSecondCluster(o order, emptied []int32) (isUsed bool) {
	brokers := slices.DeleteFunc(slices.Clone(emptied), isDedicated)
	isUsed = o == emptyFirst && !h.waits && len(brokers) > 0 && h.checkReady(emptied) == nil && len(h.Topics(brokers[0])) == 0
	if isUsed {
		h.CreateTopic("second", brokers[:1])
	}
	return isUsed
}

func (h *volumeHistory) undo(ids []int32, oneAtATime bool) {
	h.Logf("UNDO: %v", ids)
	if !oneAtATime {
		h.Stop(ids...)
	}
	for _, id := range ids {
		h.Stop(id)
		h.unmounted[id]()
		delete(h.unmounted, id)
		h.node(id).isExpendable = false
		if h.Start(id); oneAtATime {
			h.Sleep(30 * time.Second)
		}
	}
}

func (h *volumeHistory) isHealthy() bool {
	ctx, cancel := context.WithTimeout(h.Context(), 10*time.Second)
	defer cancel()
	client := h.newClient()
	defer client.Close()
	return h.checkInSync(ctx, client) == nil
}

// followRemedies sets what the logs say until the cluster works. The configs stay for the rest of the history.
// If a second cluster may yield by itself, it must do so.
func (h *volumeHistory) followRemedies(since int, emptied []int32, mayYield bool) {
	for range 4 {
		if h.isHealthy() {
			return
		}
		remedies := h.remedies(since)
		if len(remedies) == 0 && !mayYield {
			remedies = h.ownRemedies(since, emptied...)
		}
		since = len(h.read(h.log))
		h.giveUp(remedies)
		h.Sleep(75 * time.Second)
	}
}

func (h *volumeHistory) expectReportedLoss() {
	if s := h.Status(1); len(s.Emptied) == 0 && (s.AutomaticRecovery == nil || s.AutomaticRecovery.Partitions == 0) {
		h.Errorf("all brokers have lost their logs, but the status reports no loss")
	}
}
