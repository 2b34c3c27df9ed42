package controller

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/balance"
	"weir/protocol"
)

// markPlaced adds to the records of CreateTopics or CreatePartitions that the client has chosen the
// replicas in the topics that assigned names. The marks do not count against MaxRecordsPerUserOp.
func markPlaced(m *Image, assigned map[string]bool, records []Record) []Record {
	if len(assigned) == 0 {
		return records
	}
	k := marks{image: m}
	created := map[protocol.UUID]string{}
	for _, rec := range records {
		switch rec := rec.(type) {
		case *TopicRecord:
			created[rec.TopicID] = rec.Name
		case *PartitionRecord:
			name := created[rec.TopicID]
			if name == "" {
				name = m.TopicByID(rec.TopicID).Name
			}
			if assigned[name] {
				k.set(rec.TopicID, placedKey, rec.PartitionID, true)
			}
		}
	}
	return append(records, k.records()...)
}

// assignedTopics returns the names of the topics for which a request has chosen the replicas.
func assignedTopics(request kmsg.Request) map[string]bool {
	names := map[string]bool{}
	switch q := request.(type) {
	case *kmsg.CreateTopicsRequest:
		for i := range q.Topics {
			if len(q.Topics[i].ReplicaAssignment) > 0 {
				names[q.Topics[i].Topic] = true
			}
		}
	case *kmsg.CreatePartitionsRequest:
		for i := range q.Topics {
			if q.Topics[i].Assignment != nil {
				names[q.Topics[i].Topic] = true
			}
		}
	}
	return names
}

// reassign handles AlterPartitionReassignments together with its balance.Command, if it has one, and
// records whose the reassignments are.
func (c *Controller) reassign(in Input, q *kmsg.AlterPartitionAssignmentsRequest) (kmsg.Response, []Record) {
	command, err := balance.Attached[balance.Command](&q.UnknownTags)
	if err != nil {
		return RefuseReassignments(q, protocol.InvalidRequest, "Malformed tagged field: "+err.Error()), nil
	}
	c.balancer.brokers = nil // the plan is out of date
	if command != nil && len(command.Remove)+len(command.Keep) > 0 {
		return c.changeLeaving(in, q, command)
	}
	resp, records := c.alterReassignments(in, q, command != nil)
	if resp.ErrorCode != none {
		return resp, nil
	}
	k := marks{image: in.Image}
	cancelled := false
	for i, topic := range resp.Topics {
		t := in.Image.Topic(topic.Topic)
		for j, p := range topic.Partitions {
			switch {
			case p.ErrorCode != none:
			case q.Topics[i].Partitions[j].Replicas == nil:
				cancelled = true
				k.endOwn(t, p.Partition)
			case command != nil:
				k.startOwn(t, p.Partition, q.Topics[i].Partitions[j].Replicas)
			default:
				k.endOwn(t, p.Partition)
				k.set(t.ID, placedKey, p.Partition, true)
			}
		}
	}
	if command != nil {
		balance.Attach(&resp.UnknownTags, *command)
		c.balancer.commandMs = in.SteadyMs
	}
	if cancelled {
		records = append(records, c.pauseAfterCancel(in)...)
	}
	return resp, append(records, k.records()...)
}

// pauseAfterCancel keeps automatic moves from repeating what a client has just cancelled.
func (c *Controller) pauseAfterCancel(in Input) []Record {
	if in.Image.BalanceMode(c.cfg.Static, c.cfg.NodeID) == balance.Off {
		return nil
	}
	return []Record{balanceRecord("", cancelledKey, strconv.FormatInt(in.NowMs, 10))}
}

// changeLeaving starts and stops the removal of brokers.
func (c *Controller) changeLeaving(
	in Input, q *kmsg.AlterPartitionAssignmentsRequest, command *balance.Command,
) (kmsg.Response, []Record) {
	m := in.Image
	if o := checkLeaving(m, q, command); o.failed() {
		return RefuseReassignments(q, o.code, o.message), nil
	}
	var records []Record
	for _, id := range command.Remove {
		if !m.isLeaving(id) {
			records = append(records, balanceRecord("", leavingKey+decimal(id), "true"))
		}
	}
	kept := slices.DeleteFunc(slices.Clone(command.Keep), func(id int32) bool { return !m.isLeaving(id) })
	for _, id := range kept {
		records = append(records, balanceRecord("", leavingKey+decimal(id), ""))
	}
	if len(kept) > 0 {
		c.because("the removal of a broker was cancelled")
		base := c.topicDefaults(m)
		for t, n := range m.markedPartitions(ownKey) {
			// If only new replicas are in sync, cancelling would lose records, so the move runs on.
			p := t.Partitions[n]
			if len(exclude(p.Removing, kept...)) == len(p.Removing) || containsAll(p.Adding, p.ISR) {
				continue
			}
			var rec *PartitionChangeRecord
			if c.followsCluster(t.Name) && !m.hasSurplus(t, n) { // the removal itself may have shrunk the target
				rec, _ = cancelReassignment(m, base, t, n)
			} else {
				rec, _ = c.cancelToTarget(m, t, n, kept...)
			}
			if rec != nil {
				records = append(records, rec)
			}
		}
		records = append(records, c.pauseAfterCancel(in)...)
	}
	resp := q.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	balance.Attach(&resp.UnknownTags, *command)
	return resp, records
}

func checkLeaving(m *Image, q *kmsg.AlterPartitionAssignmentsRequest, command *balance.Command) outcome {
	if len(q.Topics) > 0 || len(command.Remove) > 0 && len(command.Keep) > 0 ||
		len(command.Remove)+len(command.Keep) > maxElections {
		return outcome{protocol.InvalidRequest, "A request either removes brokers, keeps brokers, or reassigns " +
			"partitions, and lists at most " + strconv.Itoa(maxElections) + " brokers."}
	}
	if len(command.Remove) == 0 {
		return outcome{}
	}
	replicas := m.replicasByBroker()
	for _, id := range command.Remove {
		if m.Broker(id) == nil && replicas[id] == 0 {
			return outcome{protocol.BrokerIDNotRegistered, "Broker " + decimal(id) + " is not registered."}
		}
	}
	return outcome{}
}

// replicasByBroker counts the replicas of the brokers that have any, registered or not.
func (m *topicTable) replicasByBroker() map[int32]int {
	ids := map[int32]int{}
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				ids[id]++
			}
		}
	}
	return ids
}

// forgetBroker returns the records that remove the marks of a broker that is unregistered, so that
// its id can be used again. A drain continues for as long as the broker has replicas.
func forgetBroker(m *Image, id int32) (records []Record) {
	if m.Config(BalanceConfig, "")[lostKey+decimal(id)] != "" {
		records = append(records, balanceRecord("", lostKey+decimal(id), ""))
	}
	if m.isLeaving(id) && m.replicasByBroker()[id] == 0 {
		records = append(records, balanceRecord("", leavingKey+decimal(id), ""))
	}
	return records
}

// balanceStatus returns what the commands and the console need to plan as the controller does.
func (c *Controller) balanceStatus(in Input) balance.Status {
	m := in.Image
	c.balancer.observe(m, in.SteadyMs)
	s := balance.Status{
		Mode:     m.BalanceMode(c.cfg.Static, c.cfg.NodeID),
		Brokers:  c.brokerStates(m, in.SteadyMs),
		Placed:   map[string][]int32{},
		Replicas: m.replicasByBroker(),

		DiskPercent: c.diskPercent(m),
		Unreachable: in.links.failures,
	}
	if s.Mode != balance.Off {
		if s.Waiting = c.whyWaiting(in, s.Brokers); s.Waiting == "" && c.isUnsettled(in) {
			s.Waiting = "only repairs start until the membership has been unchanged for cluster.balance.stable.ms"
		}
	}
	if len(m.Leaving()) > 0 {
		s.DrainWaiting = c.whyUnplannable(m)
	}
	for t, n := range m.markedPartitions(placedKey) {
		s.Placed[t.ID.String()] = append(s.Placed[t.ID.String()], n)
	}
	for _, name := range internalNames {
		if c.followsCluster(name) {
			s.Shrinks = append(s.Shrinks, name)
		}
	}
	return s
}
