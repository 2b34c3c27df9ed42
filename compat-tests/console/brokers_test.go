package console

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	compat "weir-compat"
)

// createOn creates a topic. Each partition has the replicas of one argument.
func createOn(t *testing.T, c *kgo.Client, name string, replicas ...[]int32) {
	t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	for i, ids := range replicas {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: ids})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	answer, err := req.RequestWith(t.Context(), c)
	if err != nil || answer.Topics[0].ErrorCode != 0 {
		t.Fatalf("%s: %v, %+v", name, err, answer)
	}
}

// moveOnePartition finds a partition of broker 1, moves it to another broker, and back.
func (b *browser) moveOnePartition(to string) {
	b.Helper()
	b.visit("/brokers")
	b.click(`a[href="/brokers/1/partitions"]`)
	b.sees("The broker leads")
	b.everyLook("held")
	b.click(`a[href="/move?topic=returns&partition=1"]`)
	b.fill("Show the moves", "leader", to)
	b.sees("What each broker has now, and after the move")
	b.everyLook("one move")
	b.fill("Move the partitions")
	b.sees("The partitions are being moved.")
	b.until("nothing moves", func() bool { return !b.shows("Moving now") })
	b.visit("/move?topic=returns&partition=1&broker=1")
	b.fill("Move the partitions")
	b.sees("The partitions are being moved.")
	b.until("nothing moves", func() bool { return !b.shows("Moving now") })
}

// The page with the brokers shows a broker that fails, and moves that it holds up.
func TestBrokers(t *testing.T) {
	first := compat.Start(t, "auto.leader.rebalance.enable=false")
	second := compat.Start(t, "cluster.join="+first.Addr)
	third := compat.Start(t, "cluster.join="+first.Addr)
	c, err := kgo.NewClient(kgo.SeedBrokers(first.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, ready := begin(t, "console", "--bootstrap-server", first.Addr+","+second.Addr, "--listen", "127.0.0.1:0")
	b := open(t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready))
	b.visit("/brokers")
	b.sees("3 of 3")
	last := b.eval(`[...document.querySelectorAll("tbody tr")].find(r => r.innerText.includes("` + third.Addr + `")).dataset.id`)
	id, err := strconv.Atoi(last)
	if err != nil {
		t.Fatal(err)
	}
	createOn(t, c, "orders", []int32{int32(id), 1})
	createOn(t, c, "returns", []int32{1}, []int32{1})
	b.everyLook("brokers")

	b.click(`a[href="/brokers/1"]`)
	b.sees("log.retention.hours")
	b.everyLook("broker")
	b.visit("/brokers/1?edit=log.retention.ms")
	b.fill("Change", "value", "2d")
	b.sees("The setting was changed.")

	b.visit("/group/settings?id=readers&edit=consumer.session.timeout.ms")
	b.fill("Change", "value", "50000")
	b.sees("The setting was changed.")

	createOn(t, c, "small", []int32{1})
	b.visit("/move?topic=small&broker=" + last)
	b.fill("Move the partitions", "limit", "20MB")
	b.sees("The partitions are being moved.")
	b.fill("Remove the limit")
	b.sees("The limit was removed.")
	b.visit("/move?topic=small&broker=1")
	b.fill("Move the partitions")
	b.sees("The partitions are being moved.")
	b.until("nothing moves", func() bool { return !b.shows("Moving now") })

	b.moveOnePartition(last)
	b.visit("/move?topic=returns&broker=" + last)
	b.sees("2 partitions will move")
	b.everyLook("move")
	third.Kill(t)
	b.fill("Move the partitions")
	b.sees("The partitions are being moved.")
	b.sees("Moving now")
	b.sees("does not run")
	b.sees("1 partition lacks broker " + last) // a replica that is being added is not missing
	b.everyLook("broken")
	b.fill("Cancel")
	b.sees("The partitions stay where they were.")
	b.fill("Cancel all moves")
	b.until("nothing moves", func() bool { return b.shows("The partitions stay where they were.") && !b.shows("Moving now") })

	third.Restart(t)
	b.sees("1 partition could be led by the preferred replica.")
	b.fill("Let the preferred replicas lead")
	b.sees("The preferred replicas lead again.")
	b.visit("/move")
	b.fill("Show the moves", "topic", "other")
	b.sees("There is no topic other.")
}

// A cluster that has grown is balanced, gets more replicas, and shrinks again.
func TestBalanceAndRemove(t *testing.T) {
	first := compat.Start(t, "cluster.balance=off")
	c, err := kgo.NewClient(kgo.SeedBrokers(first.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 6, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"2", "3"} {
		compat.Start(t, "node.id="+id, "cluster.join="+first.Addr)
	}
	_, ready := begin(t, "console", "--bootstrap-server", first.Addr, "--listen", "127.0.0.1:0")
	b := open(t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready))
	move := func(want string, fields ...string) {
		b.visit("/move")
		b.fill("Show the moves", fields...)
		b.sees(want)
		b.everyLook("balance")
		b.fill("Move the partitions")
		b.sees("The partitions are being moved.")
		b.until("nothing moves", func() bool { return !b.shows("Moving now") })
	}
	move("4 partitions will move", "topic", "orders")
	b.visit("/move")
	b.sees("the partitions are already spread evenly")
	move("6 partitions will move", "replicas", "3")

	b.visit("/brokers/3/partitions")
	b.click(`a[href="/brokers/3/remove"]`)
	b.sees("no other broker is in service and accepts replicas")
	b.everyLook("removal stuck")
	move("6 partitions will move", "replicas", "2")
	b.visit("/brokers/3/remove")
	b.sees("It has 4 replicas")
	b.everyLook("removal")
	b.fill("Drain the broker")
	b.sees("It has 0 replicas")
	b.everyLook("drained")
	b.fill("Keep the broker")
	b.sees("3 of 3")
	b.visit("/brokers/3/remove")
	b.fill("Drain the broker")
	b.fill("Unregister the broker")
	b.sees("2 of 2")
	b.visit("/brokers/3/remove")
	b.sees("there is no broker 3")
}
