package differential

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicState is what clients last learned about a topic. The topic may not exist.
type topicState struct {
	name       string
	id         [16]byte
	partitions int
	ends       map[int32]int64 // offset after the last record that was produced, by partition
	starts     map[int32]int64 // log start offsets
}

type topicPartition struct {
	*topicState
	index int32
}

func (e *episode) setUpTopics() {
	var create []fields
	for i := range e.topics {
		t := &topicState{name: fmt.Sprint(e.prefix, "t", i), id: [16]byte{9, 9, byte(i)}, partitions: 1 + e.IntN(3),
			ends: map[int32]int64{}, starts: map[int32]int64{}}
		e.topics[i] = t
		create = append(create, fields{"Topic": t.name, "NumPartitions": t.partitions, "ReplicationFactor": 1})
	}
	e.change(kmsg.CreateTopics, fields{"Topics": create[:2+e.IntN(2)]})
	e.refreshTopics()
}

// with returns the entry of a request for some partitions of the topic.
func (t *topicState) with(partitions any) fields {
	return fields{"Topic": t.name, "TopicID": t.id, "Partitions": partitions}
}

func (e *episode) topic() *topicState { return e.topics[pick(e, 0, 0, 0, 0, 0, 1, 1, 1, 2)] }

func (e *episode) partition() topicPartition {
	t := e.topic()
	return topicPartition{t, int32(mostly(e, e.IntN(t.partitions), 0, t.partitions))}
}

// somePartitions returns topics with a few distinct partitions. A nil each lists only their numbers.
func (e *episode) somePartitions(each func(topicPartition) fields) (topics []fields) {
	var seen []topicPartition
	for range pick(e, 1, 1, 2, 4) {
		if p := e.partition(); !slices.Contains(seen, p) {
			seen = append(seen, p)
		}
	}
	for _, t := range e.topics {
		var list []any
		for _, p := range seen {
			if p.topicState == t && each == nil {
				list = append(list, p.index)
			} else if p.topicState == t {
				m := each(p)
				m["Partition"] = p.index
				list = append(list, m)
			}
		}
		if list != nil {
			topics = append(topics, t.with(list))
		}
	}
	return topics
}

func (e *episode) refreshTopics() {
	r := e.sendAs(kmsg.Metadata, 12, fields{"Topics": []fields{{"Topic": e.topics[0].name}, {"Topic": e.topics[1].name}, {"Topic": e.topics[2].name}}})
	for _, m := range r.(*kmsg.MetadataResponse).Topics {
		if t := e.findTopic(*m.Topic, m.TopicID); m.ErrorCode == 0 {
			t.id, t.partitions = m.TopicID, len(m.Partitions)
		}
	}
}

// findTopic returns the topic with a name or an id, or a placeholder for a deleted one.
func (e *episode) findTopic(name string, id [16]byte) *topicState {
	for _, t := range e.topics {
		if t.name == name || t.id == id {
			return t
		}
	}
	return &topicState{id: id, ends: map[int32]int64{}, starts: map[int32]int64{}}
}

func (e *episode) createTopic() {
	t := fields{"Topic": mostly(e, e.topic().name, "", "a b", ".."), "NumPartitions": mostly(e, 1+e.IntN(3), -1, 0),
		"ReplicationFactor": mostly(e, pick(e, 1, -1), 0, 3)}
	if e.oneIn(6) {
		t["NumPartitions"], t["ReplicationFactor"] = mostly(e, -1, 1), -1
		t["ReplicaAssignment"] = []fields{{"Partition": mostly(e, 0, 1), "Replicas": e.replicas()}}
	}
	validate := e.oneIn(5)
	if validate {
		t["Configs"] = e.configs(topicResource, false)
	}
	e.change(kmsg.CreateTopics, fields{"Topics": []fields{t}, "ValidateOnly": validate})
	e.refreshTopics()
}

func (e *episode) replicas() any {
	return pick(e, []int{1}, []int{1}, []int{1}, []int{2}, []int{1, 1}, []int{})
}

func (e *episode) deleteTopic() {
	t := e.topic()
	r := e.change(kmsg.DeleteTopics, fields{"TopicNames": []string{t.name},
		"Topics": []fields{pick(e, fields{"Topic": t.name}, fields{"TopicID": t.id})}})
	if r.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode == 0 {
		clear(t.ends)
		clear(t.starts)
		for i := range e.idempotent { // a retry could begin the new log with a sequence number above 0
			e.idempotent[i].sent, e.transactional[i].sent = nil, nil
		}
	}
	if !e.oneIn(3) {
		e.change(kmsg.CreateTopics, fields{"Topics": []fields{{"Topic": t.name, "NumPartitions": 1 + e.IntN(3), "ReplicationFactor": 1}}})
		e.refreshTopics()
	}
}

func (e *episode) addPartitions() {
	t := e.topic()
	e.change(kmsg.CreatePartitions, fields{"ValidateOnly": e.oneIn(5),
		"Topics": []fields{{"Topic": t.name, "Count": t.partitions + pick(e, 1, 1, 2, 0, -1),
			"Assignment": pick[any](e, nil, nil, nil, []fields{}, []fields{{"Replicas": e.replicas()}})}}})
	e.refreshTopics()
}

func (e *episode) moveLeaders() {
	e.send(kmsg.ElectLeaders, fields{"ElectionType": e.IntN(2), "Topics": e.somePartitions(nil)})
	e.change(kmsg.AlterPartitionAssignments, fields{"Topics": e.somePartitions(func(topicPartition) fields { return fields{"Replicas": pick(e, nil, e.replicas())} })})
	e.send(kmsg.ListPartitionReassignments, fields{"Topics": e.somePartitions(nil)})
}

func (e *episode) metadata() {
	a, b := e.topic(), e.topic()
	names := []fields{{"Topic": a.name}, {"Topic": mostly(e, b.name, "a b", "")}}
	switch e.IntN(4) {
	case 0:
		e.sendAs(kmsg.Metadata, e.version(kmsg.Metadata, 12, newest), fields{"Topics": []fields{{"TopicID": a.id}, {"TopicID": b.id}},
			"IncludeTopicAuthorizedOperations": e.oneIn(2)})
	case 1:
		e.send(kmsg.DescribeTopicPartitions, fields{"Topics": names, "ResponsePartitionLimit": pick(e, 1, 2, 3, 2000),
			"Cursor": pick[any](e, nil, fields{"Topic": b.name, "Partition": e.IntN(4)})})
	case 2:
		e.send(kmsg.FindCoordinator, fields{"CoordinatorType": e.IntN(2), "CoordinatorKey": e.group(),
			"CoordinatorKeys": []any{e.group(), e.transactional[0].name}})
	default:
		e.send(kmsg.Metadata, fields{"Topics": names, "AllowAutoTopicCreation": e.oneIn(2),
			"IncludeTopicAuthorizedOperations": e.oneIn(2), "IncludeClusterAuthorizedOperations": e.oneIn(2)})
	}
}
