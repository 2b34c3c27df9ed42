package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// ListOffsets (2), v1-11. Answered by the partition leader.
//
// Versions: 2 isolation level · 4 leader epochs · 6 flexible · 7 maximum timestamp (KIP-734) · 8
// earliest local (KIP-405) · 9 latest tiered (KIP-1005) · 10 timeout for remote storage (KIP-1075)
// · 11 earliest pending upload (KIP-1023).
// Needs: DESCRIBE on Topic.
// Differs from Kafka:
//   - Version 0 returns the offset of a time, and the first offset of the log. Kafka returns the
//     first offsets of segments that were last changed before that time.
//   - The maximum timestamp is that of an existing record. Kafka may return the timestamp of a
//     record that DeleteRecords has deleted.
//   - With tiered storage, the maximum timestamp is that of all records. Kafka looks at the records
//     on local disks only.
//   - A broker that has just started responds immediately, and loads each log when a client first uses
//     it. If a request names so many logs that this takes more than 8 seconds, it gets
//     OFFSET_NOT_AVAILABLE for the rest, and clients repeat it for those. Kafka loads all logs
//     before it serves any client.

// Special timestamps of ListOffsets and the first version that knows each.
const (
	latestTimestamp        = -1
	earliestTimestamp      = -2
	maxTimestamp           = -3 // version 7
	earliestLocalTimestamp = -4 // version 8
	latestTieredTimestamp  = -5 // version 9
	earliestPendingUpload  = -6 // version 11
)

// firstListVersion is the first version that supports each special timestamp.
var firstListVersion = map[int64]int16{
	maxTimestamp:           7,
	earliestLocalTimestamp: 8,
	latestTieredTimestamp:  9,
	earliestPendingUpload:  11,
}

// listPatience limits how long a ListOffsets loads logs. Clients give up after 10 seconds or more,
// and would then ask for all partitions again.
const listPatience = 8 * time.Second

func listOffsets(server *Server, call *Call, q *kmsg.ListOffsetsRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.ListOffsetsResponse)
	img := server.Image()
	if err := server.onListOffsets(call, img, q); err != nil {
		return nil, err
	}
	deadline := server.Now().Add(listPatience)
	unknown := q.IsolationLevel != 0 && q.IsolationLevel != 1
	twice := mergeListedPartitions(q)
	var later []offsetSearch
	var atSource sourceEnds
	for i := range q.Topics {
		t := &q.Topics[i]
		rt := kmsg.NewListOffsetsResponseTopic()
		rt.Topic = t.Topic
		topic := img.Topic(t.Topic)
		allowed := server.may(call.Session, acl.Describe, acl.Topic, t.Topic)
		rt.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, len(t.Partitions))
		for j := range t.Partitions {
			p := &t.Partitions[j]
			rp := &rt.Partitions[j]
			rp.Default()
			rp.Partition = p.Partition
			rp.Offset = -1
			rp.Timestamp = -1
			rp.LeaderEpoch = -1
			switch {
			case unknown: // Kafka fails to parse such a request
				rp.ErrorCode = int16(protocol.UnknownServerError)
			case !allowed:
				rp.ErrorCode = int16(protocol.TopicAuthorizationFailed)
			case twice[topicPartition{t.Topic, p.Partition}]:
				rp.ErrorCode = int16(protocol.InvalidRequest)
			case server.asksForSource(topic, p):
				atSource.add(topic, rp)
			case p.Timestamp < 0 && call.Header.Version < firstListVersion[p.Timestamp] ||
				p.Timestamp < earliestPendingUpload:
				rp.ErrorCode = int16(protocol.UnsupportedVersion)
			case topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
				rp.ErrorCode = int16(protocol.UnknownTopicOrPartition)
			case server.Now().After(deadline):
				rp.ErrorCode = int16(notAvailable(q.Version))
			default:
				search := newOffsetSearch(server, topic, q, p, rp)
				if !search.run() {
					later = append(later, search)
				}
				if q.ReplicaID < 0 {
					server.onOffsetListed(call, topic.Name, p.Timestamp, rp)
				}
			}
		}
		resp.Topics = append(resp.Topics, rt)
	}
	if len(later) == 0 && len(atSource.ids) == 0 {
		return resp, nil
	}
	wait := server.olderOffsetsWait(q)
	return respondLater(server.Log, func() Response {
		atSource.find(server.Source, wait)
		searchElsewhere(later, wait)
		return resp
	}), nil
}

// notAvailable returns the error code for an offset that is not known yet. Clients repeat the
// request.
func notAvailable(version int16) protocol.Code {
	if version < 5 { // these clients do not know OFFSET_NOT_AVAILABLE
		return protocol.LeaderNotAvailable
	}
	return protocol.OffsetNotAvailable
}

// debuggingReplica is the replica id of tools that may read from any replica.
const debuggingReplica = -2

type topicPartition struct {
	topic string
	index int32
}

// duplicatePartitions returns the partitions that a request names more than once, or nil.
func duplicatePartitions(q *kmsg.ListOffsetsRequest) map[topicPartition]bool {
	var twice map[topicPartition]bool
	seen := make(map[topicPartition]struct{})
	for i := range q.Topics {
		for j := range q.Topics[i].Partitions {
			k := topicPartition{q.Topics[i].Topic, q.Topics[i].Partitions[j].Partition}
			if _, ok := seen[k]; ok {
				if twice == nil {
					twice = map[topicPartition]bool{}
				}
				twice[k] = true
			}
			seen[k] = struct{}{}
		}
	}
	return twice
}
