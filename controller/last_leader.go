package controller

import "slices"

// While a partition has no ISR, its LastELR has one of these forms:
//
//	[a]      a was elected last, as in Kafka
//	[a, b]   a was elected last, but sent no heartbeat afterwards; b was the last to serve
//	[-1]     the metadata was recovered, so any replica may have led since
//	[-1, b]  the recovery has only replaced the voters, and b has a complete replica
//
// The second form arises when brokers fail together: the controller learns of one failure at a time,
// and passes the leadership along the dead. Silence does not prove that a never served, so a's log,
// if it survives, still decides which logs have diverged. b decides whose disk an election waits for.

// LastKnownELR returns LastELR as Kafka reports it.
func (p *Partition) LastKnownELR() []int32 {
	if p.lastElected() == noLeader {
		return nil
	}
	return p.LastELR[:1]
}

func (p *Partition) lastElected() int32 {
	if len(p.LastELR) == 0 {
		return noLeader
	}
	return p.LastELR[0]
}

func (p *Partition) lastServing() int32 {
	if len(p.LastELR) == 0 {
		return noLeader
	}
	return p.LastELR[len(p.LastELR)-1]
}

func (p *Partition) isRecovered() bool { return len(p.LastELR) > 0 && p.LastELR[0] == noLeader }

// awaitsNoDisk reports whether a recovery has given up whatever the election of p does not find.
func (p *Partition) awaitsNoDisk() bool { return slices.Equal(p.LastELR, []int32{noLeader}) }

// trackServing remembers which broker served p before rec replaces its leader, and adds that broker
// to rec if no leader is left.
func (e elections) trackServing(p *Partition, rec *PartitionChangeRecord) {
	old := e.sessions[p.Leader]
	if old == nil || rec.Leader == NoLeaderChange {
		return
	}
	id := PartitionID{rec.TopicID, rec.PartitionID}
	serving, ok := old.inherited[id]
	if !ok {
		serving = p.Leader
	}
	if next := e.sessions[rec.Leader]; next != nil {
		if next.inherited == nil {
			next.inherited = map[PartitionID]int32{}
		}
		next.inherited[id] = serving
	} else if len(rec.LastELR) == 1 && serving != p.Leader {
		rec.LastELR = append(rec.LastELR, serving)
	}
}
