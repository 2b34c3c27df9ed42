package console

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	compat "weir/compat-tests"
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
	b.click(`a[href="/move?topic=returns&partition=1&edit=1"]`)
	b.fill("Preview", "leader", to)
	b.sees("Load per broker, before and after")
	b.everyLook("one move")
	b.fill("Reassign the partitions")
	b.sees("The partitions are being reassigned.")
	b.until("nothing moves", func() bool { return !b.shows("Reassignments in progress") })
	b.visit("/move?topic=returns&partition=1&broker=1")
	b.fill("Reassign the partitions")
	b.sees("The partitions are being reassigned.")
	b.until("nothing moves", func() bool { return !b.shows("Reassignments in progress") })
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
	b.fill("Change the config")
	b.sees("The config was changed.")

	b.visit("/group/settings?id=readers&edit=consumer.session.timeout.ms")
	b.fill("Change", "value", "50000")
	b.sees("The config was changed.")

	createOn(t, c, "small", []int32{1})
	b.visit("/move?topic=small&broker=" + last)
	b.fill("Reassign the partitions", "limit", "20MB")
	b.sees("The partitions are being reassigned.")
	b.fill("Remove the throttle")
	b.sees("The replication throttle was removed.")
	b.visit("/move?topic=small&broker=1")
	b.fill("Reassign the partitions")
	b.sees("The partitions are being reassigned.")
	b.until("nothing moves", func() bool { return !b.shows("Reassignments in progress") })

	b.moveOnePartition(last)
	b.visit("/move?topic=returns&broker=" + last)
	b.sees("2 partitions will move")
	b.everyLook("move")
	third.Kill(t)
	b.fill("Reassign the partitions")
	b.sees("The partitions are being reassigned.")
	b.sees("Reassignments in progress")
	b.sees("offline")
	// A replica that is being added is not missing.
	b.sees("1 under-replicated partition: broker " + last + " is offline")
	b.everyLook("broken")
	b.click(`a[href="/brokers/cancel?partition=returns%2f0"]`)
	b.sees("Stop reassigning 1 partition?")
	b.everyLook("cancel")
	b.fill("Stop reassigning")
	b.sees("The reassignment was cancelled.")
	b.click(`a[href="/brokers/cancel"]`)
	b.sees("returns-1")
	b.fill("Stop reassigning")
	b.until("nothing moves", func() bool {
		return b.shows("The reassignment was cancelled.") && !b.shows("Reassignments in progress")
	})

	third.Restart(t)
	b.sees("1 partition can return to the preferred leader.")
	b.fill("Elect preferred leaders")
	b.sees("The preferred leaders were elected.")
	b.visit("/move")
	b.fill("Preview", "topic", "other")
	b.sees("Topic other does not exist.")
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
		b.fill("Preview", fields...)
		b.sees(want)
		b.everyLook("balance")
		b.fill("Reassign the partitions")
		b.sees("The partitions are being reassigned.")
		b.until("nothing moves", func() bool { return !b.shows("Reassignments in progress") })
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
	b.fill("Cancel the removal")
	b.sees("3 of 3")
	b.visit("/brokers/3/remove")
	b.fill("Drain the broker")
	b.fill("Unregister the broker")
	b.sees("2 of 2")
	b.visit("/brokers/3/remove")
	b.sees("broker 3 does not exist")
}
