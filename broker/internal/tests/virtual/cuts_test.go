//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testseed"
)

// resumeWithin is how long a cut may interrupt the writes to a partition with three replicas in sync.
const resumeWithin = 45 * time.Second

// cut is a fault of one link or one node. Node 1 is the active controller when it begins.
type cut struct {
	kind     string // a key of cutKinds
	from, to []int32
}

var cutKinds = map[string]func(c *Cluster, from int32, to ...int32){
	"packets": (*Cluster).Block, "connections": (*Cluster).BlockDials, "both": (*Cluster).Cut,
}

func allCuts(nodes int32) (cuts []cut) {
	add := func(from, to []int32) {
		cuts = append(cuts, cut{"both", from, to},
			cut{"packets", from, to}, cut{"packets", to, from}, cut{"connections", from, to}, cut{"connections", to, from})
	}
	for a := int32(1); a <= nodes; a++ {
		var others []int32
		for b := int32(1); b <= nodes; b++ {
			if b != a {
				others = append(others, b)
			}
			if b > a {
				add([]int32{a}, []int32{b})
			}
		}
		add([]int32{a}, others)
	}
	return cuts
}

// Any such cut leaves two of three replicas that reach each other and a controller, so all partitions
// must continue. A soak runs every cut, and other runs a sample.
func TestEveryCut(t *testing.T) {
	for nodes, sample := range map[int]int{3: 7, 5: 37} {
		for i, k := range allCuts(int32(nodes)) {
			if isSampled(t, i, sample) {
				t.Run(fmt.Sprint(nodes, " nodes ", k.kind, " from ", k.from, " to ", k.to), func(t *testing.T) {
					Run(t, Options{Nodes: nodes}, k.survive)
				})
			}
		}
	}
}

func (k cut) survive(c *Cluster) {
	var assignments [][]int32 // each leader with each set of followers
	for _, leader := range c.Nodes() {
		for i, a := range c.Nodes(leader) {
			for _, b := range c.Nodes(leader)[i+1:] {
				assignments = append(assignments, []int32{leader, a, b})
			}
		}
	}
	c.CreateTopic("t", assignments...)
	c.CreateTopic("idle", assignments...)
	stop := writeSteadily(c, "t", len(assignments))
	c.Sleep(5*time.Second + time.Duration(c.options.Seed%5000)*time.Millisecond)
	term := c.Status(1).Term
	for _, from := range k.from {
		cutKinds[k.kind](c, from, k.to...)
	}
	c.Sleep(resumeWithin)
	stopIdle := writeSteadily(c, "idle", len(assignments))
	c.Sleep(resumeWithin)
	stop()
	stopIdle()
	controller := c.Controller()
	if elections := c.Status(controller).Term - term; elections > 3 { // votes can split
		c.Errorf("the controller's term has grown by %d", elections)
	}
	for _, p := range c.Partitions(controller, "t") {
		if p.LeaderEpoch > 1 {
			c.Errorf("t-%d has had %d elections", p.Partition, p.LeaderEpoch)
		}
	}
	c.Heal()
	c.Check()
}

// writeSteadily writes to each partition every few seconds, and fails the story if an acknowledgement
// takes longer than resumeWithin. After stop, Check expects to find the records.
func writeSteadily(c *Cluster, topic string, partitions int) (stop func()) {
	ctx, cancel := context.WithCancel(c.Context())
	written, slowest := make([][]*kgo.Record, partitions), make([]time.Duration, partitions)
	client := c.Client()
	var writers sync.WaitGroup
	for p := range partitions {
		writers.Go(func() {
			for tick := time.Tick(3 * time.Second); ctx.Err() == nil; <-tick {
				began, r := time.Now(), &kgo.Record{Topic: topic, Partition: int32(p)}
				err := client.ProduceSync(c.Context(), r).FirstErr()
				if slowest[p] = max(slowest[p], time.Since(began)); err != nil || slowest[p] > resumeWithin {
					c.Errorf("a write to %s-%d took %v, with error %v", topic, p, time.Since(began), err)
					return
				}
				written[p] = append(written[p], r)
			}
		})
	}
	return func() {
		cancel()
		defer time.AfterFunc(resumeWithin, client.Close).Stop() // only that ends a write
		writers.Wait()
		c.Logf("the slowest write to %s took %v", topic, slices.Max(slowest))
		c.written[topic] = append(c.written[topic], slices.Concat(written...)...)
	}
}

// isSampled selects one in n of a test's cases by the seed, and all in the soak.
func isSampled(t *testing.T, index, n int) bool {
	return os.Getenv("WEIR_VIRTUAL_SOAK") != "" || (testseed.Get(t)+uint64(index))%uint64(n) == 0
}
