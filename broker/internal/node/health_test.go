package node

import (
	"testing"

	"weir/controller"
	"weir/protocol"
)

func TestCountReplicasBehind(t *testing.T) {
	topic := protocol.UUID{1}
	partition := func(id int32, replicas, isr []int32) controller.Record {
		return &controller.PartitionRecord{
			TopicID: topic, PartitionID: id, Replicas: replicas, ISR: isr, Leader: isr[0],
			Directories: make([]protocol.UUID, len(replicas)),
		}
	}
	m, _, err := controller.Merge(&controller.Image{}, []controller.Record{
		&controller.TopicRecord{TopicID: topic, Name: "orders"},
		partition(0, []int32{1, 2, 3}, []int32{1, 2}),
		partition(1, []int32{2, 3}, []int32{2}),
		partition(2, []int32{3}, []int32{3}),
	}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	for broker, want := range map[int32]int{1: 0, 2: 0, 3: 2, 4: 0} {
		if got := countReplicasBehind(m, broker); got != want {
			t.Errorf("broker %d has %d replicas behind, want %d", broker, got, want)
		}
	}
}
