package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
)

func TestOnlyConsumersListOffsetsWithIsolation(t *testing.T) {
	for replica, want := range map[int32]partition.Isolation{-1: partition.ReadCommitted, debuggingReplica: partition.ReadToEnd, 2: partition.ReadToEnd} {
		q := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: replica, IsolationLevel: 1}
		if got := newOffsetSearch(nil, &controller.Topic{}, q, &kmsg.ListOffsetsRequestTopicPartition{}, nil).isolation; got != want {
			t.Errorf("replica id %d: got isolation %v, want %v", replica, got, want)
		}
	}
}
