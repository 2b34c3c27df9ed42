package node

import (
	"context"

	"weir/broker/bootstrap"
	"weir/broker/internal/meeting"
)

// openMeeting prepares the use of ZooKeeper. The brokers of a broker.Cluster already know each other.
func (cl *cluster) openMeeting() {
	if cl.cfg.Peers == nil {
		cl.meeting = meeting.New(meeting.Config{Settings: cl.settings, Endpoints: cl.endpoints, Address: cl.calls.Address(),
			Process: cl.incarnation.String(), Dial: cl.cfg.Dial, Log: cl.log})
	}
}

// meet returns the function with which an empty broker finds its cluster in ZooKeeper, or nil. Kafka's
// data counts as data.
func (cl *cluster) meet() bootstrap.Meet {
	if cl.meeting == nil || cl.storage.kafka != nil || cl.storage.dirs.HasMetadata() {
		return nil
	}
	return cl.meeting.Meet
}

// attendMeeting registers this node in the background, as soon as its cluster is certain. That cannot
// wait for the metadata: if all nodes have new addresses, they need ZooKeeper to find a quorum.
func (cl *cluster) attendMeeting() {
	if cl.meeting != nil && !cl.attends && cl.clusterID != "" && !cl.meeting.IsClaiming() {
		cl.startAttending()
	}
}

// confirmMeeting is the last step before the node serves clients.
func (cl *cluster) confirmMeeting(ctx context.Context) error {
	if cl.meeting == nil || cl.attends {
		return nil
	}
	if cl.meeting.IsClaiming() {
		if err := cl.meeting.Confirm(ctx, cl.clusterID); err != nil {
			return err
		}
	}
	cl.startAttending()
	return nil
}

func (cl *cluster) startAttending() {
	cl.attends = true
	cluster, node := cl.clusterID, cl.nodeID
	cl.tasks.start(func() { cl.meeting.Attend(cl.ctx, cluster, node) })
}
