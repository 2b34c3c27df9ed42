package api

import (
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// beginShareFetch returns the hooks of a ShareFetch, which only faults concern.
func (s *Server) beginShareFetch(c *Call) hooks { return hooks{s: s, refetch: c.Faults.Refetch()} }

// keepAdded returns the partitions that a ShareFetch removes from its session. After a reset, a topic returns with
// its old id, so librdkafka can add the new partition and forget the old one in the same request. A partition with
// acknowledgements is not an addition: clients send the last ones when they forget it.
func (s *Server) keepAdded(want, forget []partition.ID, acks []shareAck) []partition.ID {
	if len(forget) == 0 || s.Image().EpochFloor() == 0 {
		return forget
	}
	isAdded := make(map[partition.ID]bool, len(want))
	for _, id := range want {
		isAdded[id] = true
	}
	for i := range acks {
		delete(isAdded, acks[i].id)
	}
	return slices.DeleteFunc(forget, func(id partition.ID) bool { return isAdded[id] })
}

// onShareFetchPlanned may set the error codes of the response, its partitions and the acknowledgements.
// It reports whether the request has failed, and so must not wait. An error closes the connection.
func (h hooks) onShareFetchPlanned(c *Call, o *shareFetchOp, acks []shareAck) (hasFailed bool, err error) {
	x, parts := c.injection, o.fetch.Parts
	if x == nil {
		return false, nil
	}
	err = x.beginShare(len(parts), func(i int) partition.ID { return parts[i].ID }, acks)
	if err != nil || x.code() == protocol.None {
		return false, err
	}
	if x.fault.FailsSession() {
		o.code, o.fetch.Parts = x.fault.Code, nil
		return true, nil
	}
	for i := range parts {
		if x.fault.Selects(x.named(parts[i].ID)) {
			parts[i].Code = x.fault.Code
		}
	}
	return true, nil
}

// onShareAcknowledge may fail acknowledgements, and returns the error code of the whole response. An error
// closes the connection.
func (s *Server) onShareAcknowledge(c *Call, acks []shareAck) (protocol.Code, error) {
	x := c.injection
	if x == nil {
		return protocol.None, nil
	}
	err := x.beginShare(len(acks), func(i int) partition.ID { return acks[i].id }, acks)
	return x.sessionCode(), err
}

// beginShare is begin for a request of a share session with n partitions. An error also fails the
// selected acknowledgements.
func (x *injection) beginShare(n int, id func(int) partition.ID, acks []shareAck) error {
	err := x.begin(func(yield func(string, int32) bool) {
		for i := 0; i < n && yield(x.named(id(i))); {
			i++
		}
	})
	for i := range acks {
		if a := &acks[i]; x.code() != protocol.None && (x.fault.FailsSession() || x.fault.Selects(x.named(a.id))) {
			if a.injected = x.fault.Code; !x.fault.After {
				a.list = nil
			}
		}
	}
	return err
}

// named returns a partition with the name of its topic, which is empty if the topic is unknown.
func (x *injection) named(id partition.ID) (topic string, number int32) {
	if t := x.s.Image().TopicByID(id.Topic); t != nil {
		topic = t.Name
	}
	return topic, id.Partition
}
