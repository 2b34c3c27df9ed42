package tools

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"weir/client"
)

// propose is --generate.
func (t *reassignTool) propose(ctx context.Context) error {
	topics, ids, err := readTopics(t.topicsFile.Text(), t.brokers.Text())
	if err != nil {
		return err
	}
	current, err := t.replicasOf(ctx, topics)
	if err != nil {
		return err
	}
	dirs, err := t.logDirs(ctx, current)
	if err != nil {
		return err
	}
	brokers, err := t.usable(ctx, ids)
	if err != nil {
		return err
	}
	proposed := map[client.TopicPartition][]int32{}
	for _, topic := range topics {
		n := 0
		for p := range current {
			if p.Topic == topic {
				n++
			}
		}
		replicas := len(current[client.TopicPartition{Topic: topic}])
		if replicas > len(brokers) {
			return fmt.Errorf("The target replication factor of %d cannot be reached because only %d broker(s) are "+
				"registered or some brokers have all their log directories cordoned.", replicas, len(brokers))
		}
		for i, ids := range place(brokers, n, replicas) {
			proposed[client.TopicPartition{Topic: topic, Partition: int32(i)}] = ids
		}
	}
	fmt.Fprintf(t.Out, "Current partition replica assignment\n%s\n\n", assignmentJSON(current, dirs))
	fmt.Fprintf(t.Out, "Proposed partition reassignment configuration\n%s\n", assignmentJSON(proposed, nil))
	return nil
}

// usable returns the running brokers in --broker-list. Their racks are nil if the plan must ignore
// racks.
func (t *reassignTool) usable(ctx context.Context, ids []int32) ([]client.Node, error) {
	nodes, err := t.kafka.Brokers(ctx)
	if err != nil {
		return nil, client.Execution(err)
	}
	nodes = slices.DeleteFunc(nodes, func(n client.Node) bool { return !slices.Contains(ids, n.ID) })
	without := 0
	for i := range nodes {
		if t.noRacks.Given() {
			nodes[i].Rack = nil
		}
		if nodes[i].Rack == nil {
			without++
		}
	}
	if without > 0 && without < len(nodes) {
		return nil, errors.New("Not all brokers have rack information. Add --disable-rack-aware in command line to " +
			"make replica assignment without rack information.")
	}
	return nodes, nil
}

// place spreads partitions over brokers: each broker leads and follows equally often, and replicas
// of a partition are in as many racks as possible.
func place(brokers []client.Node, partitions, replicas int) [][]int32 {
	rack := func(n client.Node) string {
		if n.Rack == nil {
			return ""
		}
		return *n.Rack
	}
	racks := map[string][]client.Node{}
	for _, i := range rand.Perm(len(brokers)) {
		racks[rack(brokers[i])] = append(racks[rack(brokers[i])], brokers[i])
	}
	names := sortedKeys(racks)
	first := rand.IntN(len(names)) // else, topics with few partitions would fill the first racks
	names = slices.Concat(names[first:], names[:first])
	var order []client.Node // the racks take turns
	for len(order) < len(brokers) {
		for _, name := range names {
			if some := racks[name]; len(some) > 0 {
				order, racks[name] = append(order, some[0]), some[1:]
			}
		}
	}
	out := make([][]int32, partitions)
	for p := range out {
		used := map[string]int{}
		round := p / len(order) // changes which brokers follow the same leader
		for r := range replicas {
			best := -1
			for i := range order {
				index := (p + i) % len(order)
				if r > 0 {
					index = (p + i + round) % len(order)
				}
				n := order[index]
				if !slices.Contains(out[p], n.ID) && (best < 0 || used[rack(n)] < used[rack(order[best])]) {
					best = index
				}
			}
			out[p] = append(out[p], order[best].ID)
			used[rack(order[best])]++
		}
	}
	return out
}
