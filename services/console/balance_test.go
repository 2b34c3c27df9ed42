package console

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/client"
	"weir/client/rebalance"
	"weir/internal/testkit/testwait"
	"weir/proxy"
	"weir/proxy/filter"
)

// createOn creates a topic whose partitions are all on one broker.
func (s *setup) createOn(topic string, broker int32, partitions int) {
	s.Helper()
	wanted := kmsg.NewCreateTopicsRequestTopic()
	wanted.Topic = topic
	wanted.NumPartitions = -1
	wanted.ReplicationFactor = -1
	for i := range partitions {
		wanted.ReplicaAssignment = append(wanted.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: []int32{broker}})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, wanted)
	if resp, err := req.RequestWith(s.Context(), s.client); err != nil || resp.Topics[0].ErrorCode != 0 {
		s.Fatalf("%v, %+v", err, resp)
	}
}

// The pages say which broker has too much, and what the move of one partition would change.
func TestMoveOnePartition(t *testing.T) {
	if testing.Short() {
		t.Skip("starting two brokers is too slow for -short")
	}
	all := brokertest.StartCluster(t, 2)
	s := show(t, Config{}, all.Addrs()...)
	s.createOn("orders", 1, 5)
	testwait.For(t, all.Wait)
	s.contains(s.get("/brokers", 200), "Broker 1 leads 5 partitions, and broker 2 only 0. See its partitions")
	s.contains(s.get("/brokers/1/partitions?sort=-leads", 200), "The broker leads 5 partitions", "orders 0 leader", "Reassign…")
	s.contains(s.get("/brokers/2/partitions", 200), "The broker leads 0 partitions")
	s.get("/brokers/7/partitions", 404)
	s.contains(s.source("/topics/orders/partitions", 200), `href="/move?topic=orders&amp;partition=3&amp;edit=1"`)

	for query, want := range map[string]string{
		"partition=3":                                "Enter the topic of partition 3.",
		"topic=orders&partition=9":                   "Topic orders has no partition 9.",
		"topic=orders&partition=x":                   "x is not a partition number.",
		"topic=orders&partition=3&broker=1&leader=2": "The partition is not assigned to broker 2",
	} {
		s.contains(s.get("/move?"+query, 422), want, "Load per broker", "1 5 5")
	}
	s.contains(s.get("/move?topic=orders&partition=3&broker=1", 200), "the partition already has this assignment")
	const address = "/move?topic=orders&partition=3"
	s.contains(s.get(address, 200), "1 partition will move", "orders 3 1 2", "1 5 → 4 5 → 4", "2 0 → 1 0 → 1")
	fields := regexp.MustCompile(`name="move" value="([^"]*)"`).FindAllStringSubmatch(s.source(address, 200), -1)
	if len(fields) != 1 || fields[0][1] != "orders/3/2" {
		t.Fatalf("the form moves %q", fields)
	}
	s.post(address, 200, "move", fields[0][1])
	s.awaitText("/topics/orders/partitions?sort=partition", "3 2 2 2")
}

// The console balances, changes replication factors and removes brokers, as the commands do.
func TestBalanceAndRemoveBroker(t *testing.T) {
	if testing.Short() {
		t.Skip("starting two brokers is too slow for -short")
	}
	all := brokertest.StartCluster(t, 2)
	s := show(t, Config{}, all.Addrs()...)
	s.createOn("orders", 1, 4)
	testwait.For(t, all.Wait)
	carryOut := func(address string) {
		t.Helper()
		s.post(address, 200, "all", "1", "balance", "1")
		testwait.Condition(t, "the partitions have moved", func() bool {
			return !strings.Contains(s.get("/brokers", 200), "Reassignments in progress")
		})
		testwait.For(t, all.Wait)
	}
	s.contains(s.get("/move", 200), "they were assigned manually: 4 partitions", "Nothing has to move: the other")
	s.contains(s.get("/move?placed=on", 200), "2 partitions will move")
	carryOut("/move?placed=on")
	carryOut("/move?replicas=2")
	s.contains(s.get("/brokers/2/partitions", 200), "stores 4 replicas", "Remove the broker")
	// The planner may have chosen either broker as the leader.
	toOther := s.source("/move?topic=orders&partition=0&leader=1", 200)
	toLeader := s.source("/move?topic=orders&partition=0&leader=2", 200)
	if strings.Contains(toOther, "already has this assignment") {
		toOther, toLeader = toLeader, toOther
	}
	s.contains(toOther, `name="move" value="orders/0/`)
	s.contains(toLeader, "already has this assignment")

	const removal = "/brokers/2/remove"
	s.contains(s.post(removal, 422, "action", "drain"), "nothing was changed", "orders 3", "no other broker")
	carryOut("/move?replicas=1")
	s.contains(s.post(removal, 422, "action", "unregister"), "is not being removed")
	s.contains(s.post(removal, 200, "action", "drain"), "The broker is being drained")
	s.contains(s.post(removal, 200, "action", "cancel"), "The broker stays in the cluster")
	s.post(removal, 200, "action", "drain")
	s.awaitText(removal, "Unregister the broker")
	s.contains(s.post(removal, 200, "action", "unregister"), "The broker was removed")
	if err := all.Stop(2); err != nil {
		t.Fatal(err)
	}
	s.awaitText("/brokers/1/partitions", "leads 4 partitions")
}

func TestUnevenness(t *testing.T) {
	weigh := func(leads ...int) (all []*brokerShare) {
		for i, n := range leads {
			all = append(all, &brokerShare{Broker: int32(i), Now: share{Leads: n, Size: int64(n) * 1000}})
		}
		return all
	}
	for _, x := range []struct {
		leads []int
		want  int
	}{{nil, 0}, {[]int{50}, 0}, {[]int{10, 9, 8}, 0}, {[]int{2, 0}, 0}, {[]int{3, 0}, 1}, {[]int{2000, 100}, 2}} {
		if found := findUnevenness(weigh(x.leads...)); len(found) != x.want {
			t.Errorf("%v: %+v", x.leads, found)
		}
	}
	sizes := map[client.Replica]int64{{TopicPartition: client.TopicPartition{Topic: "t"}, Broker: 1}: 7}
	m := kadm.Metadata{Topics: kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{0: {Leader: 1, Replicas: []int32{1}}}}}}
	after := weighBrokers([]int32{1, 2}, m, sizes, []placement{{TopicPartition: client.TopicPartition{Topic: "t"}, After: []int32{2}}})
	if after[0].Now != (share{1, 1, 7}) || after[0].After != (share{}) || after[1].Now != (share{}) || after[1].After != (share{1, 1, 7}) {
		t.Errorf("a move changes %+v and %+v", after[0], after[1])
	}
}

func TestRateOfDrain(t *testing.T) {
	var meters drainMeters
	look := func(second int, isLeaving bool, left int64) *rebalance.Progress {
		p := &rebalance.Progress{BytesLeft: left}
		meters.measure(2, isLeaving, timeAt(second), p)
		return p
	}
	look(0, true, 10_000)
	if p := look(2, true, 8000); p.Rate != 1000 || p.TimeLeft() != 9*time.Second {
		t.Errorf("got %d bytes per second and %v left, want 1000 and 9s", p.Rate, p.TimeLeft())
	}
	look(4, false, 6000)
	if p := look(6, true, 4000); p.Rate != 0 {
		t.Errorf("a new drain has the rate %d of the cancelled one", p.Rate)
	}
}

// fullDisks makes all disks seem 98% full.
type fullDisks struct{}

func (fullDisks) Hooks() []filter.Hook {
	return []filter.Hook{filter.OnResponse(func(_ *filter.Exchange, r *kmsg.DescribeLogDirsResponse) error {
		for i := range r.Dirs {
			r.Dirs[i].TotalBytes, r.Dirs[i].UsableBytes = 10e9, 0.2e9
		}
		return nil
	})}
}

func TestPlanWithoutSpace(t *testing.T) {
	if testing.Short() {
		t.Skip("starting two brokers is too slow for -short")
	}
	all := brokertest.StartCluster(t, 2)
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: all.Addrs(), Listen: "127.0.0.1:0",
		Filters: []filter.Filter{fullDisks{}}}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	s := show(t, Config{}, p.Addr())
	s.createOn("orders", 1, 4)
	testwait.For(t, all.Wait)
	page := s.get("/move?placed=on", 200)
	s.contains(page, "2 moves lack free disk space", "on broker 2 (98%)")
	s.lacks(page, "Nothing has to move")
}
