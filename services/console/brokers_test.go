package console

import (
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

func TestBrokerPages(t *testing.T) {
	s := start(t)
	s.create("orders", 3)
	s.contains(s.get("/brokers", 200), "Online 1 of 1", "Active controller 1", "Offline or under-replicated partitions 0", "controller",
		"3 3 0 B")
	s.lacks(s.get("/brokers", 200), "Free disk space –", "Reassignments in progress", "offline")
	s.get("/brokers/7", 404)
	s.get("/brokers/x", 404)
	s.contains(s.get("/brokers/1", 200), "1 dynamic config", "log.retention.hours 168")
	s.contains(s.get("/brokers/1?edit=broker.id", 200), "This config is read-only.")
	s.contains(s.get("/brokers/1?edit=log.retention.ms", 200), "Valid values:", "this broker all brokers")
	s.contains(s.post("/brokers/1", 200, "name", "log.retention.ms", "value", "2d", "broker", ""),
		"The config was changed.", "2 dynamic configs", "log.retention.ms 172800000 2 days dynamic cluster default")
	s.contains(s.post("/brokers/1", 200, "name", "log.retention.ms", "value", "1d", "broker", "1"),
		"86400000 1 day dynamic broker config")
	s.contains(s.source("/brokers/1?edit=log.retention.ms", 200), `<option value="">all brokers`)
	s.contains(s.post("/brokers/1?edit=log.retention.ms", 422, "name", "log.retention.ms", "value", "soon", "broker", "1"),
		"soon", "Reset to default")
	s.contains(s.post("/brokers/1", 200, "name", "log.retention.ms", "default", "1", "broker", "1"), "172800000")
	s.contains(s.get("/move", 200), "Nothing has to move")
	s.contains(s.get("/move?replicas=2", 422), "needs 2 brokers")
	s.contains(s.get("/move?replicas=x", 422), "must be at least 1")
	s.contains(s.get("/move?topic=other", 422), "Topic other does not exist.")
	s.contains(s.post("/move", 422), "There are no partitions to move.")
	s.contains(s.post("/move", 422, "move", "orders/0"), "orders/0 is not a topic, a partition and brokers.")
	s.contains(s.post("/move", 422, "move", "orders/0/x"), "x is not a broker ID.")
	s.contains(s.post("/brokers", 200, "action", "elect"), "Nothing was changed: no partition needed an election.")
	s.contains(s.post("/brokers", 422, "action", "elekt"), "is unknown")
	s.contains(s.post("/brokers", 200), "Nothing was cancelled")
}

// Partitions move as the page says, and a broker that has stopped is still listed.
func TestMovePartitions(t *testing.T) {
	if testing.Short() {
		t.Skip("three brokers")
	}
	all := brokertest.StartCluster(t, 3)
	s := show(t, Config{}, all.Addrs()...)
	if _, err := s.admin.CreateTopic(t.Context(), 1, 2, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	testwait.For(t, all.Wait)
	s.produce(&kgo.Record{Topic: "orders", Value: []byte("tea")})
	before := s.get("/topics/orders/partitions?sort=partition", 200)
	away := regexp.MustCompile(`Size 0 (\d)`).FindStringSubmatch(before)[1] // the leader
	var rest []string
	for _, id := range []string{"1", "2", "3"} {
		if id != away {
			rest = append(rest, id)
		}
	}
	address := "/move?topic=orders&broker=" + strings.Join(rest, "&broker=")
	s.contains(s.get(address, 200), "1 partition will move")
	fields := regexp.MustCompile(`name="move" value="([^"]*)"`).FindStringSubmatch(s.source(address, 200))
	s.contains(s.source("/move?"+strings.SplitN(address, "?", 2)[1], 200), `name="limit"`)
	s.contains(s.post(address, 422, "move", fields[1], "limit", "fast"), "Enter the replication throttle in bytes per second", "1 partition will move")
	s.contains(s.post("/move", 200, "move", fields[1], "limit", "20MB"), "The partitions are being reassigned.",
		"throttle", "20 MB per second")
	testwait.Condition(t, "the partition has moved", func() bool {
		return !strings.Contains(s.get("/brokers", 200), "Reassignments in progress")
	})
	testwait.For(t, all.Wait)
	s.contains(s.get("/brokers", 200), "The reassignments are complete, but their replicas are still throttled to 20 MB per second")
	s.contains(s.get("/topics/orders/settings", 200), "This topic overrides 2 configs", "follower.replication.throttled.replicas 0:")
	s.lacks(s.post("/brokers", 200, "action", "unlimit"), "20 MB")
	s.awaitText("/topics/orders/settings", "overrides no configs")
	s.contains(s.get(address, 200), "Nothing has to move")
	s.contains(s.get("/topics/orders", 200), "tea")

	if _, err := s.admin.CreateTopic(t.Context(), 2, 3, nil, "wide"); err != nil {
		t.Fatal(err)
	}
	testwait.For(t, all.Wait)
	if err := all.Stop(3); err != nil {
		t.Fatal(err)
	}
	s.awaitText("/brokers", "Online 2 of 3")
	s.contains(s.get("/brokers", 200), "Online 2 of 3", "offline")
	s.contains(s.get("/brokers/3", 502), "Broker 3 is offline.")
	s.contains(s.get("/brokers/3/partitions", 200), "wide 0 follower –")

	// One line says what the stopped broker causes, and the other partitions can still move.
	for _, path := range []string{"/", "/brokers"} {
		s.awaitText(path, "partitions: broker 3 is offline")
		s.marksNoPartition(path)
	}
	s.contains(s.get("/", 200), "Brokers 2 of 3")
	s.contains(s.get("/move", 200), "more replicas than there are online brokers")
}

// A replica that a move still copies is not in sync, but that is no problem.
func TestMovingPartitionIsNoProblem(t *testing.T) {
	if testing.Short() {
		t.Skip("four brokers")
	}
	all := brokertest.StartCluster(t, 4)
	s := show(t, Config{}, all.Addrs()[0])
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}}}}
	if _, err := create.RequestWith(t.Context(), s.client); err != nil {
		t.Fatal(err)
	}
	testwait.For(t, all.Wait)
	if err := all.Stop(4); err != nil { // so that the move cannot complete
		t.Fatal(err)
	}
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("orders", 0, []int32{4})
	if _, err := s.admin.AlterPartitionAssignments(t.Context(), move); err != nil {
		t.Fatal(err)
	}
	s.awaitText("/brokers", "offline 0 1")
	s.contains(s.get("/brokers", 200), "Offline or under-replicated partitions 0", "Reassignments in progress")
	for _, path := range []string{"/", "/brokers", "/topics/orders/partitions"} {
		s.marksNoPartition(path)
		s.lacks(s.get(path, 200), "under-replicated partition: ", "offline partition: ")
	}
}

// marksNoPartition checks that no row of a page marks a topic or a partition as offline or
// under-replicated.
func (s *setup) marksNoPartition(path string) {
	s.Helper()
	mark := regexp.MustCompile(`(</a> <span|<td) class="bad">(\d+ )?(offline|under-replicated)[^<]*`)
	if found := mark.FindString(s.source(path, 200)); found != "" {
		s.Errorf("%s marks a partition: %s", path, found)
	}
}

// A broker with outdated metadata closes each new connection after its first request. The console
// then uses another one.
func TestBrokerClosesConnections(t *testing.T) {
	if testing.Short() {
		t.Skip("the client pauses before each retry")
	}
	t.Parallel()
	closing, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer closing.Close()
	go func() {
		for c, err := closing.Accept(); err == nil; c, err = closing.Accept() {
			_, _ = c.Read(make([]byte, 1024)) // with unread bytes, Close would reset the connection
			c.Close()
		}
	}()
	s := show(t, Config{}, closing.Addr().String(), brokertest.Start(t).Addr())
	for range 4 { // the client asks the servers in turn
		s.contains(s.get("/brokers", 200), "Online 1 of 1")
	}
}
