package controller

import (
	"fmt"
	"slices"
)

// recoveryEpochs is added to the leader and partition epochs in a recovery. Clients and logs may
// have epochs that only the lost metadata knew.
const recoveryEpochs = 1_000_000

// RecoveryLoss lists the partitions that lose more than replicas in a recovery, as topic-partition.
type RecoveryLoss struct {
	AtRisk  []string // no surviving replica was in sync or eligible
	Offline []string // no replica survives
}

// Recover returns the image with which the surviving brokers continue after the quorum that wrote m
// was lost. offset and epoch must be above any that the lost quorum has reached, so that new broker
// epochs are too.
//
// The ISRs of m may be out of date, so none is trusted: a partition elects its longest surviving
// replica. The other brokers are unregistered, so that no election waits for them.
func Recover(m *Image, survivors []int32, offset int64, epoch int32, random uint64) (*Image, RecoveryLoss, error) {
	var records []Record
	var loss RecoveryLoss
	survives := func(id int32) bool { return slices.Contains(survivors, id) }
	for rec := range m.Records() {
		switch rec := rec.(type) {
		case *RegisterBrokerRecord:
			if !survives(rec.BrokerID) {
				continue
			}
			rec.Fenced = true
		case *PartitionRecord:
			name := fmt.Sprintf("%s-%d", m.TopicByID(rec.TopicID).Name, rec.PartitionID)
			if !slices.ContainsFunc(rec.Replicas, survives) {
				loss.Offline = append(loss.Offline, name)
			} else if len(rec.Replicas) > 1 && !slices.ContainsFunc(slices.Concat(rec.ISR, rec.ELR), survives) {
				loss.AtRisk = append(loss.AtRisk, name)
			}
			recoverPartition(rec, survives)
		}
		records = append(records, rec)
	}
	// Earlier versions cannot tell recovered nodes from old ones, so the feature keeps them out.
	records = append(records, &FeatureLevelRecord{Name: HealingVersion, Level: 1}, skipToNextRange(m, producerIDHalf, random))
	img, _, err := Merge(NewImage(), records, offset, epoch)
	return img, loss, err
}

func recoverPartition(p *PartitionRecord, survives func(int32) bool) {
	last := slices.Concat([]int32{p.Leader}, p.LastELR, p.ISR, p.Replicas)
	last = exclude(last, noLeader)[:1]
	p.Leader = noLeader
	p.LeaderEpoch += recoveryEpochs
	p.PartitionEpoch += recoveryEpochs
	if len(p.Replicas) == 1 {
		return
	}
	p.ISR, p.ELR, p.LastELR, p.LeaderRecoveryState = []int32{}, nil, last, 0
	if !slices.ContainsFunc(p.Replicas, survives) {
		return // it waits for its last leader, or for an unclean election
	}
	p.LastELR = []int32{noLeader} // see isRecovered
	// A replacement with a new disk may register before the election, and must not block it.
	p.Directories = slices.Clone(p.Directories)
	for i, id := range p.Replicas {
		if !survives(id) {
			p.Directories[i] = DirUnassigned
		}
	}
}
