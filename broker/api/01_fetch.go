package api

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/fetch"
	"weir/broker/partition"
	"weir/internal/steady"
	"weir/protocol"
	"weir/security/acl"
)

// Fetch (1), v4-18. Served by the leader of the partition; since version 11 also by a follower.
//
// Versions: 4 isolation level · 5 log start offset · 7 fetch sessions (KIP-227) · 9 leader epochs
// (KIP-320) · 11 rack (KIP-392) · 12 flexible, diverging epochs (KIP-595) · 13 topic ids (KIP-516)
// · 15 replica state (KIP-903) · 16 leader hints (KIP-951) · 17 directory id · 18 high watermark of
// the follower (KIP-1166).
// Needs: READ on Topic; CLUSTER_ACTION on Cluster for a follower.
// Only old clients may send versions 0 to 3, whose records are converted to message sets.
// Differs from Kafka:
//   - A response contains whole batches only. If the size limit ends within a batch, Kafka sends
//     the beginning of that batch, which no client can use.
//   - Batches that compaction has emptied are omitted, because some clients cannot handle them.
//     Only a client that has read the last record gets such a batch, at the end of its wait: the
//     batch shows where the next Fetch begins.
//   - The quota consumer_byte_rate counts the bytes of record batches, without the rest of the
//     response.
//   - A client gets a batch that is larger than its consumer_byte_rate allows in all quota windows,
//     and is throttled afterwards. Kafka never returns such a batch.
//   - The broker copies small batches into memory. While more than 16 MiB of them wait for clients
//     that do not read, a response to a client contains at most 64 KiB of records, or one batch.
//   - If records of many partitions lie elsewhere, as with tiered storage, a response has those
//     that arrived first. The next responses have the others.
//   - In versions 0 to 3, the size limits count the batches in the log, not the messages that the
//     client gets. If there is a record, the response contains at least one whole message.
//   - In versions 0 to 3, only batches that are compressed with zstd get
//     UNSUPPORTED_COMPRESSION_TYPE. Kafka 3.9 also refuses an empty topic with
//     compression.type=zstd.

func fetchRecords(s *Server, c *Call, q *kmsg.FetchRequest) (Response, error) {
	o := newFetchOp(s, c, q)
	if q.IsolationLevel != 0 && q.IsolationLevel != 1 {
		return o.unparsableResponse(c, q), nil
	}
	if !o.follower {
		s.observeFetch(c, q)
	}
	if code := s.Sessions.Begin(&o.fetch, o.sessionRequest(c, q),
		steady.Ms(s.Now())); code != protocol.None {
		o.reset()
		o.code = code
		return o, nil
	}
	o.plan(c, q)
	if c.injection != nil {
		if err := o.injectFault(c.injection); err != nil {
			o.Release()
			return nil, err
		}
	}
	o.moveErrorsToEnd()
	o.read(false)
	if c.injection != nil {
		if o.notePositions(c.injection); c.injection.code() != protocol.None {
			o.finishInjected(c.injection)
			return o, nil
		}
	}
	deadline := c.Received.Add(time.Duration(q.MaxWaitMillis) * time.Millisecond)
	if o.elsewhere > 0 {
		return o.respondWithOlder(deadline), nil
	}
	if q.MaxWaitMillis <= 0 || len(o.fetch.Parts) == 0 || o.urgent || o.size >= o.minBytes {
		o.finish()
		return o, nil
	}
	o.watch()
	return &Pending{Held: o.Held(), Wait: func(ctx context.Context) (Response, error) {
		o.wait(ctx, deadline)
		return o, nil
	}}, nil
}

// unparsableResponse returns the response to a request that Kafka fails to parse. Before version
// 13, each partition contains the error code, too.
func (o *fetchOp) unparsableResponse(c *Call, q *kmsg.FetchRequest) Response {
	o.reset()
	o.code = protocol.UnknownServerError
	o.fetch = fetch.Fetch{Parts: o.fetch.Parts[:0]}
	if c.Header.Version >= 13 {
		return o
	}
	o.fetch.Parts = append(o.fetch.Parts, o.sessionRequest(c, q).Want...)
	o.parts = resizeSlice(o.parts, len(o.fetch.Parts))
	for i := range o.parts {
		o.parts[i].reset()
		o.parts[i].code = o.code
	}
	o.finish()
	return o
}

// sessionRequest copies the partitions of a request into memory that the operation owns.
func (o *fetchOp) sessionRequest(call *Call, request *kmsg.FetchRequest) *fetch.Request {
	r := &o.request
	r.SessionID, r.Epoch = request.SessionID, request.SessionEpoch
	if call.Header.Version < 7 {
		r.SessionID, r.Epoch = 0, -1
	}
	r.ByID = call.Header.Version >= 13
	r.Follower = o.follower
	r.Want, r.Forget = r.Want[:0], r.Forget[:0]
	for i := range request.Topics {
		topic := &request.Topics[i]
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			partition := fetch.Partition{
				Index:       p.Partition,
				Offset:      p.FetchOffset,
				LogStart:    p.LogStartOffset,
				Compacted:   protocol.Compacted(p),
				MaxBytes:    p.PartitionMaxBytes,
				LeaderEpoch: max(p.CurrentLeaderEpoch, -1),
				LastEpoch:   p.LastFetchedEpoch,
			}
			if r.ByID {
				partition.ID = topic.TopicID
			} else {
				partition.Name = topic.Topic
			}
			r.Want = append(r.Want, partition)
		}
	}
	for i := range request.ForgottenTopics {
		forgottenTopic := &request.ForgottenTopics[i]
		for _, p := range forgottenTopic.Partitions {
			partition := fetch.Partition{Index: p}
			if r.ByID {
				partition.ID = forgottenTopic.TopicID
			} else {
				partition.Name = forgottenTopic.Topic
			}
			r.Forget = append(r.Forget, partition)
		}
	}
	return r
}

// plan looks up and authorizes each partition, and prepares its read.
func (o *fetchOp) plan(call *Call, fetchRequest *kmsg.FetchRequest) {
	img := o.s.Image()
	clusterAction := o.follower && o.s.Authorizer.Authorize(call.Session, acl.ClusterAction,
		acl.Cluster, ClusterName)
	n := len(o.fetch.Parts)
	o.parts = resizeSlice(o.parts, n)
	isolation := partition.Isolation(fetchRequest.IsolationLevel)
	if o.follower {
		isolation = partition.ReadToEnd
	}
	near := o.s.nearbyBrokers(o, fetchRequest.Rack)
	format := formatFor(o.version)
	o.limitConverted()
	for i := range o.fetch.Parts {
		w := &o.fetch.Parts[i]
		part := &o.parts[i]
		part.reset()
		topic := img.Topic(w.Name)
		if o.request.ByID {
			topic = img.TopicByID(w.ID)
		}
		if topic != nil {
			part.name = topic.Name
			part.id = partition.ID{Topic: topic.ID, Partition: w.Index}
			w.LastName = topic.Name
		} else { // a session remembers the names of deleted topics
			part.name = cmp.Or(w.Name, w.LastName)
			part.id = partition.ID{Topic: w.ID, Partition: w.Index}
		}
		switch {
		case topic == nil && o.request.ByID && w.LastName == "":
			part.code = protocol.UnknownTopicID
		case o.follower && !clusterAction,
			!o.follower && !o.s.Authorizer.Authorize(call.Session, acl.Read, acl.Topic, part.name):
			part.code = protocol.TopicAuthorizationFailed
		case topic == nil && w.LastName != "" && img.Topic(w.LastName) != nil:
			// The topic was deleted and created again.
			part.code = protocol.InconsistentTopicID
		case topic == nil, w.Index < 0, topic != nil && int(w.Index) >= len(topic.Partitions):
			part.code = protocol.UnknownTopicOrPartition
		case !o.follower && o.isStale(topic, w):
			part.code = protocol.OffsetOutOfRange
		}
		part.req = partition.ReadRequest{
			Format:           format,
			Offset:           w.Offset,
			Isolation:        isolation,
			Near:             near,
			OnlyLeader:       o.follower || call.Header.Version < 11,
			LeaderEpoch:      w.LeaderEpoch,
			LastFetchedEpoch: w.LastEpoch,
			ReplicaID:        o.replicaID,
			ReplicaEpoch:     o.replicaEpoch,
			ReplicaLogStart:  w.LogStart,
			ReplicaCompacted: w.Compacted,
		}
	}
}
