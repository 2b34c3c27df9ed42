package controller

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"weir/protocol"
)

// A recovery adds RecoveryTerms to the highest known term, and recoveryEpochs to the leader and partition epochs.
// Clients, logs and tiered storage may have epochs that only lost metadata knew. A term divided by RecoveryTerms
// so also counts the recoveries, even in other histories.
const (
	RecoveryTerms  = 100_000
	recoveryEpochs = 1_000_000
)

// RecoveryLoss lists the partitions that lose more than replicas in a recovery, as topic-partition.
type RecoveryLoss struct {
	AtRisk  []string // no surviving replica was in sync or eligible
	Offline []string // no replica survives
	Moved   []string // the longest copy was not a replica; followed by @ and its broker
}

// LogCopy is a log that has records of a partition.
type LogCopy struct {
	Broker int32
	Dir    protocol.UUID
	LogLength
}

// Compare orders two logs of one history by their completeness.
func (l LogLength) Compare(other LogLength) int {
	if l.isLonger(other) {
		return 1
	}
	if other.isLonger(l) {
		return -1
	}
	return 0
}

// Recovery says how a cluster continues with metadata that may have gone back in time.
type Recovery struct {
	Survivors []int32
	Inspected []int32                   // the survivors that have read all their directories
	Copies    map[PartitionID][]LogCopy // the longest first
	Epochs    map[PartitionID]int32     // the highest leader epoch in any log, of whichever history
	// Offset and Term must be above any that the cluster has reached, so that new broker epochs are too.
	Offset    int64
	Term      Term
	ClusterID string // of a new cluster; "" keeps the id

	// The following are only set in an automatic recovery, because a restored log looks intact.

	// Kept has the partitions that have lost no complete replica that they need, according to the metadata. The value is a
	// broker with such a replica, or -1 if the partition had none, and has kept all others.
	Kept map[PartitionID]int32
	// AtRisk has the other partitions, and those whose lost replicas may have served clients beyond that metadata.
	AtRisk map[PartitionID]bool
	// HasOlderNodes is set if a member would infer the outcome of transactions even in a kept partition. No end then
	// counts as kept, so that the coordinators abort those transactions first.
	HasOlderNodes bool
	// OnlyVoters is set if no partition has lost records. The recovery then stores no ends, and is none for the registry.
	OnlyVoters bool
}

// Recover is Recovery.Apply without knowledge of the logs.
func Recover(m *Image, survivors []int32, offset int64, epoch int32, random uint64) (*Image, RecoveryLoss, error) {
	return Recovery{Survivors: survivors, Offset: offset, Term: Term{epoch, random | 1, m.Offset, m.Epoch}}.Apply(m)
}

// Apply returns the image with which the survivors continue.
//
// The ISRs of m may be out of date, so none is trusted: a partition elects its longest surviving
// replica. The other brokers are unregistered, so that no election waits for them.
func (r Recovery) Apply(m *Image) (*Image, RecoveryLoss, error) {
	var records, ends []Record
	var loss RecoveryLoss
	recoveries := max(int64(r.Term.Number/RecoveryTerms-m.Epoch/RecoveryTerms), 1)
	producers := skipToNextRange(m, producerIDHalf+(recoveries-1)*branchProducerIDs, r.Term.ID>>1)
	for rec := range m.Records() {
		switch rec := rec.(type) {
		case *BootstrapRecord:
			rec.ClusterID = cmp.Or(r.ClusterID, rec.ClusterID)
		case *RegisterBrokerRecord:
			if !r.survives(rec.BrokerID) {
				continue
			}
			rec.Fenced = true
			if !slices.Contains(rec.Features, logReports) { // the backup is from an earlier version, but the node is not
				rec.Features = append(slices.Clip(rec.Features), logReports)
			}
			if r.ClusterID != "" {
				rec.Endpoints = nil // the original's
			}
		case *ConfigRecord:
			if rec.ResourceType == RecoveryConfig && !isLossKey(rec.Name) &&
				m.TopicByID(parseRecoveredName(rec.ResourceName).Topic) == nil {
				continue
			}
		case *PartitionRecord:
			id, name := PartitionID{rec.TopicID, rec.PartitionID}, fmt.Sprintf("%s-%d", m.TopicByID(rec.TopicID).Name, rec.PartitionID)
			skip := recoveries * recoveryEpochs
			leader := max(int64(rec.LeaderEpoch)+skip, int64(r.Epochs[id])+recoveryEpochs)
			if max(leader, int64(rec.PartitionEpoch)+skip) > math.MaxInt32-recoveryEpochs {
				return nil, loss, fmt.Errorf("partition %s has used up its epochs: migrate its records to a new cluster", name)
			}
			rec.LeaderEpoch, rec.PartitionEpoch = int32(leader), rec.PartitionEpoch+int32(skip)
			r.recoverPartition(rec, r.Copies[id], name, &loss)
			if !r.OnlyVoters {
				ends = append(ends, r.endRecords(m, id, rec.LeaderEpoch, producers.NextProducerID)...)
			}
		}
		records = append(records, rec)
	}
	records = slices.Concat(records, ends, r.registerHolders(m))
	records = append(records, &FeatureLevelRecord{Name: RecoveryVersion, Level: max(m.Feature(RecoveryVersion), 1)})
	if r.OnlyVoters {
		records = append(records, r.onlyVotersRecords(m)...)
	}
	// Earlier versions cannot tell recovered nodes from old ones, so the feature keeps them out.
	records = append(records, &FeatureLevelRecord{Name: HealingVersion, Level: 1}, producers, r.Term.Record(), r.Term.recordAs(recoveryName),
		&ConfigRecord{HistoryConfig, recoveryName, producerIDKey, new(strconv.FormatInt(producers.NextProducerID, 10))})
	img, _, err := Merge(NewImage(), records, r.Offset, r.Term.Number)
	return img, loss, err
}

// endRecords unsettles a partition. One that is still unsettled may lack markers since an earlier recovery.
func (r Recovery) endRecords(m *Image, id PartitionID, epoch int32, firstProducerID int64) []Record {
	_, isKept := r.Kept[id]
	before := m.Recovered(id)
	isKept = isKept && (!before.Unsettled || before.Last().Kept)
	isIntact := isKept && !r.AtRisk[id]
	e := RecoveredEnd{Term: r.Term.Number, Epoch: epoch}
	if !r.HasOlderNodes {
		e.Kept, e.Intact = isKept, isIntact
	}
	records := unsettle(id, e)
	if !isIntact && m.TopicByID(id.Topic).Name == txnTopic {
		records = append(records, recoveryNumber(id, producerIDKey, firstProducerID))
	}
	return records
}

func (r Recovery) onlyVotersRecords(m *Image) []Record {
	last := m.configTable.LastRecovery()
	records := []Record{&ConfigRecord{HistoryConfig, recoveryName, lastLossyKey, new(fmt.Sprintf(lastLossyFormat, r.Term.Number, last.Number, last.ID))}}
	// A detached topic knows its source's transactions by their leader epochs, but after the skip, its own look the same.
	if m.Feature(FollowVersion) > 0 {
		records = append(records, m.auditAll()...)
	}
	return records
}

// registerHolders registers the brokers that have logs but joined after m, so that elections wait for them.
func (r Recovery) registerHolders(m *Image) (records []Record) {
	holds := map[int32]bool{}
	for _, copies := range r.Copies {
		for _, c := range copies {
			holds[c.Broker] = true
		}
	}
	for _, id := range r.Survivors {
		if holds[id] && m.Broker(id) == nil {
			records = append(records, &RegisterBrokerRecord{
				BrokerID: id, BrokerEpoch: r.Offset, Fenced: true, Features: BrokerFeatures(),
			})
		}
	}
	return records
}

func (r Recovery) survives(id int32) bool { return slices.Contains(r.Survivors, id) }

func (r Recovery) recoverPartition(p *PartitionRecord, copies []LogCopy, name string, loss *RecoveryLoss) {
	last := exclude(slices.Concat([]int32{p.Leader}, p.LastELR, p.ISR, p.Replicas), noLeader)[:1]
	switch {
	case r.assignLongest(p, copies):
		loss.Moved = append(loss.Moved, fmt.Sprintf("%s@%d", name, copies[0].Broker))
	case !slices.ContainsFunc(p.Replicas, r.survives):
		loss.Offline = append(loss.Offline, name)
	case slices.Contains(p.LastELR, noLeader): // an interrupted recovery has emptied the ISR
	case len(p.Replicas) > 1 && !slices.ContainsFunc(slices.Concat(p.ISR, p.ELR), r.survives):
		loss.AtRisk = append(loss.AtRisk, name)
	}
	p.Leader = noLeader
	if len(p.Replicas) > 1 {
		p.ISR, p.ELR, p.LastELR, p.LeaderRecoveryState = []int32{}, nil, last, 0
	}
	if !slices.ContainsFunc(p.Replicas, r.survives) {
		return // it waits for its last leader, or for an unclean election
	}
	if len(p.Replicas) > 1 {
		p.LastELR = []int32{noLeader} // see isRecovered
		if keeper := r.Kept[PartitionID{p.TopicID, p.PartitionID}]; r.OnlyVoters && keeper != noLeader {
			p.LastELR = append(p.LastELR, keeper)
		}
	}
	p.Directories = slices.Clone(p.Directories)
	for i, id := range p.Replicas {
		if own := copyOn(copies, id); own < len(copies) {
			p.Directories[i] = copies[own].Dir
		} else if !r.survives(id) || len(p.Replicas) > 1 && slices.Contains(r.Inspected, id) {
			p.Directories[i] = DirUnassigned // a new disk must not block the election
		}
	}
}

// copyOn returns the index of a broker's longest copy, or len(copies).
func copyOn(copies []LogCopy, broker int32) int {
	if i := slices.IndexFunc(copies, func(c LogCopy) bool { return c.Broker == broker }); i >= 0 {
		return i
	}
	return len(copies)
}

// assignLongest lets the longest copy take the place of the least complete replica, unless a replica is as long.
func (r Recovery) assignLongest(p *PartitionRecord, copies []LogCopy) (changed bool) {
	if len(copies) == 0 || slices.ContainsFunc(copies, func(c LogCopy) bool {
		return slices.Contains(p.Replicas, c.Broker) && !copies[0].isLonger(c.LogLength)
	}) || slices.Contains(p.Replicas, copies[0].Broker) {
		return false
	}
	rank := func(id int32) int {
		if !r.survives(id) {
			return len(copies) + 1
		}
		return copyOn(copies, id)
	}
	least := slices.MaxFunc(p.Replicas, func(a, b int32) int { return cmp.Compare(rank(a), rank(b)) })
	for _, list := range []*[]int32{&p.Replicas, &p.Adding, &p.Removing, &p.ISR, &p.ELR, &p.LastELR} {
		if i := slices.Index(*list, least); i >= 0 {
			*list = slices.Clone(*list)
			(*list)[i] = copies[0].Broker
		}
	}
	return true
}

// UnusedTopicName returns name, with a suffix if a client could not create a topic with it.
func (m *topicTable) UnusedTopicName(name string) string {
	for n, next := 1, name; ; n++ {
		_, internal := InternalTopics[next]
		if _, used := m.folded.get(foldName(next)); !used && !internal && m.Topic(next) == nil {
			return next
		}
		next = fmt.Sprintf("%s-recovered-%d", name, n)
	}
}

// AdoptedTopic returns the records of a topic for stray logs, with one replica of each partition, before a recovery
// of m. Its old configs are unknown, so it keeps all records.
func AdoptedTopic(m *Image, name string, id protocol.UUID, brokers []int32) []Record {
	records := []Record{
		&TopicRecord{name, id}, &ConfigRecord{TopicConfig, name, "cleanup.policy", new("delete")},
		&ConfigRecord{TopicConfig, name, "retention.ms", new("-1")}, &ConfigRecord{TopicConfig, name, "retention.bytes", new("-1")},
	}
	for n, broker := range brokers {
		records = append(records, &PartitionRecord{
			PartitionID: int32(n), TopicID: id, Replicas: []int32{broker}, ISR: []int32{broker}, Leader: noLeader,
			LeaderEpoch: m.Epoch / RecoveryTerms * recoveryEpochs, Directories: []protocol.UUID{DirUnassigned},
		})
	}
	return records
}
