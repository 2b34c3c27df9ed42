//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testenv"
)

// The configs of compose files.

const fixedClusterID = "cluster.id=4L6g3nShT-eMCtK--X86sw"

func staticVoters(c *Cluster, id int32) []string {
	ids, set := c.Controllers(), []string{"process.roles=broker"}
	if len(ids) == 0 {
		ids, set = c.Nodes(), []string{"process.roles=broker,controller",
			fmt.Sprintf("listeners=PLAINTEXT://%s:9092,CONTROLLER://%[1]s:9093", c.ip(id))}
	} else if isDedicated(id) {
		set = []string{"process.roles=controller"}
	}
	var voters []string
	for _, v := range ids {
		voters = append(voters, fmt.Sprintf("%d@%s:9093", v, c.ip(v)))
	}
	return append(set, fmt.Sprint("node.id=", id), "controller.listener.names=CONTROLLER", "controller.quorum.voters="+strings.Join(voters, ","))
}

func withZooKeeper(c *Cluster, id int32) []string {
	c.startZooKeeper()
	return []string{fmt.Sprint("broker.id=", id), "zookeeper.connect=" + zooKeeperAddress}
}

// redpandaSeeds returns what the image makes of --seeds. A sole seed has none itself.
func redpandaSeeds(seeds ...int32) func(*Cluster, int32) []string {
	return func(c *Cluster, id int32) []string {
		set := []string{fmt.Sprint("node.id=", id), "initial.broker.registration.timeout.ms=2147483647"}
		if slices.Equal(seeds, []int32{id}) {
			return set
		}
		return append(set, "process.roles=broker,controller", "controller.quorum.bootstrap.require.all=true",
			"controller.quorum.bootstrap.servers="+strings.Join(c.addresses(seeds...), ","))
	}
}

// redpandaWithoutIDs has one seed, which assigns the node ids.
func redpandaWithoutIDs(c *Cluster, id int32) []string { return redpandaSeeds(1)(c, id)[1:] }

// inImage adds the image's default policy without volumes, and the replication factors of Apache's examples.
func inImage(o Options, set ...string) Options {
	o.Set = append([]string{"internal.lost.data.policy.default=continue", "offsets.topic.replication.factor=1",
		"min.insync.replicas=1", "group.initial.rebalance.delay.ms=0", "cluster.balance=off"}, set...)
	o.Rebootstraps, o.Expendable = true, true
	return o
}

// order is when the emptied nodes return.
type order string

const (
	othersRun   order = "the others run"
	together    order = "all start together"
	emptyFirst  order = "the others start later"
	othersFirst order = "the others start earlier"
)

type layout struct {
	name    string
	options Options
	subsets [][]int32 // up to symmetry
}

// prefixes returns the subsets of two groups of interchangeable nodes.
func prefixes(a, b []int32) (all [][]int32) {
	for i := range len(a) + 1 {
		for j := range len(b) + 1 {
			all = append(all, slices.Concat(a[:i], b[:j]))
		}
	}
	return all[1:]
}

var layouts = []layout{
	{"one node", Options{Nodes: 1, Layout: staticVoters}, [][]int32{{1}}},
	{"combined", Options{Layout: staticVoters}, prefixes([]int32{1, 2, 3}, nil)},
	{"one controller", Options{Nodes: 2, Controllers: 1, Layout: staticVoters}, prefixes([]int32{1, 2}, []int32{101})},
	{"three controllers", Options{Controllers: 3, Layout: staticVoters}, prefixes([]int32{1, 2, 3}, []int32{101, 102, 103})},
	{"ZooKeeper, two brokers", Options{Nodes: 2, Layout: withZooKeeper}, prefixes([]int32{1}, []int32{2})},
	{"ZooKeeper", Options{Layout: withZooKeeper}, prefixes([]int32{1, 2, 3}, nil)},
	{"Redpanda, all seeds", Options{Layout: redpandaSeeds(1, 2, 3)}, prefixes([]int32{1}, []int32{2, 3})},
	{"Redpanda, one seed", Options{Layout: redpandaSeeds(1)}, prefixes([]int32{1}, []int32{2, 3})},
}

// The seed decides which cases run, and which have a configured cluster id. The soak runs each with and without.
func TestRecreatedNodes(t *testing.T) {
	n := 0
	for _, l := range layouts {
		for _, emptied := range l.subsets {
			n++
			for i, o := range []order{othersRun, emptyFirst, together, othersFirst} {
				if i > 0 && slices.Equal(emptied, l.subsets[len(l.subsets)-1]) {
					break // there are no others
				}
				for j, set := range [][]string{nil, {fixedClusterID}} {
					if isSampled(t, n+i+j, testenv.Rounds(6, 2)) {
						t.Run(fmt.Sprintf("%s/%v/%s/fixed id %t", l.name, emptied, o, set != nil), func(t *testing.T) {
							Run(t, inImage(l.options, set...), func(c *Cluster) { c.playRecreation(emptied, o) })
						})
					}
				}
			}
		}
	}
}

func (c *Cluster) playRecreation(emptied []int32, o order) {
	c.useEveryPartition("before")
	c.recreate(o, emptied...)
	c.AwaitInSync()
	if isKept := slices.Contains(c.Topics(1), "single"); isKept != (len(c.Nodes(emptied...)) > 0) {
		c.Errorf("the cluster has kept its topics: %t", isKept)
	}
	var records []int32 // the partitions that must still have theirs
	if brokers := c.Brokers(emptied...); len(brokers) > 0 {
		records = append([]int32{0}, brokers...)
	}
	c.expectValue(c.useEveryPartition("after"), "before", records...)
	c.expectNothingAside(c.Nodes(emptied...)...)
	if c.Logged("has exited: ") > 0 {
		c.Errorf("a node has needed a restart policy")
	}
}

// recreate empties nodes, and lets the cluster react.
func (c *Cluster) recreate(o order, emptied ...int32) {
	if o != othersRun {
		c.Stop(c.Nodes()...)
	}
	c.Stop(emptied...)
	for _, id := range emptied {
		c.Wipe(id)
	}
	if first := map[order][]int32{emptyFirst: emptied, othersFirst: c.Nodes(emptied...)}[o]; first != nil {
		c.Start(first...)
		c.Sleep(12 * time.Second)
	}
	c.Start(c.Nodes()...)
	c.Sleep(15 * time.Second)
}

// useEveryPartition writes a value to each partition, and returns the places in which a new group finds each value:
// 0 for a partition on all brokers, and n for one that is only on broker n.
func (c *Cluster) useEveryPartition(value string) map[string][]int32 {
	var replicas [][]int32
	records := []*kgo.Record{{Topic: "replicated", Key: []byte{0}, Value: []byte(value)}}
	for _, id := range c.Brokers() {
		replicas = append(replicas, []int32{id})
		records = append(records, &kgo.Record{Topic: "single", Partition: id - 1, Key: []byte{byte(id)}, Value: []byte(value)})
	}
	if !slices.Contains(c.Topics(1), "single") {
		c.CreateTopic("replicated", c.Brokers())
		c.CreateTopic("single", replicas...)
	}
	c.Produce(records...)
	client := c.newClient(kgo.ConsumerGroup(value), kgo.ConsumeTopics("replicated", "single"))
	defer client.Close()
	found := map[string][]int32{}
	c.Await(WritesWithin, "a new group reads all partitions", func(ctx context.Context) error {
		for r := range client.PollFetches(ctx).RecordsAll() {
			found[string(r.Value)] = append(found[string(r.Value)], int32(r.Key[0]))
		}
		if len(found[value]) < len(records) {
			return fmt.Errorf("it has read %v", found)
		}
		return client.CommitUncommittedOffsets(ctx)
	})
	return found
}

func (c *Cluster) expectValue(found map[string][]int32, value string, partitions ...int32) {
	if slices.Sort(found[value]); !slices.Equal(found[value], partitions) {
		c.Errorf("partitions %v have the record %q, want %v", found[value], value, partitions)
	}
}

func (c *Cluster) expectLogged(text string) {
	if c.Logged(text) == 0 {
		c.Errorf("no node has logged %q", text)
	}
}

func (c *Cluster) setAside(id int32) []string {
	paths, err := filepath.Glob(filepath.Join(c.node(id).disk.Dir(), "*", "set-aside", "*"))
	c.Must(err)
	return paths
}
