package controller

import (
	"testing"

	"weir/protocol"
)

// A partition without a leader counts if the brokers of all its replicas are in service. Otherwise
// it may still get the replica that has all records.
func TestStranded(t *testing.T) {
	topic := protocol.UUID{1}
	for _, test := range []struct {
		name   string
		leader int32
		fenced bool
		want   int
	}{{"all brokers run", noLeader, false, 1}, {"a broker is away", noLeader, true, 0}, {"a leader", 1, false, 0}} {
		img, _, err := Merge(NewImage(), []Record{
			&RegisterBrokerRecord{BrokerID: 1},
			&RegisterBrokerRecord{BrokerID: 2, Fenced: test.fenced},
			&TopicRecord{Name: "orders", TopicID: topic},
			&PartitionRecord{TopicID: topic, Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: test.leader,
				Directories: make([]protocol.UUID, 2)},
		}, 1, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got, name := img.Stranded(); got != test.want || (name == "orders") != (got > 0) {
			t.Errorf("%s: %d partitions, topic %q; want %d", test.name, got, name, test.want)
		}
	}
}
