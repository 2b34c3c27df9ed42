package api

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/fetch"
	"weir/controller"
	"weir/internal/sys/steady"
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
// A batch that compaction has emptied shows a client where its next Fetch begins.
// Differs from Kafka:
//   - A response contains whole batches only. If the size limit ends within a batch, Kafka sends
//     the beginning of that batch, which no client can use.
//   - Batches that compaction has emptied are omitted, because some clients cannot handle them.
//     Only a client that has read the last record gets such a batch, at the end of its wait.
//   - The quota consumer_byte_rate counts the bytes of record batches, without the rest of the
//     response.
//   - A client gets a batch that is larger than its consumer_byte_rate allows in all quota windows,
//     and is throttled afterwards. Kafka never returns such a batch.
//   - An idle follower asks for up to ten times replica.fetch.wait.max.ms. Its request waits longer
//     than that config of the leader only while no partition of its session changes.
//   - If a memory limit leaves no capacity for its wait, a request of many partitions ends before
//     max_wait_ms, and the connection's next request is delayed instead.
//   - A fetch session expires after five to six minutes without a request, and a follower's session
//     ends with its connection. Kafka keeps both until it needs their slots.
//   - A request does not wait for min_bytes if a partition has more records than its size limit
//     admits. Kafka ends the wait only if the offset is before the active segment.
//   - With replica.selector.class, a follower's wait ends 2 ms after the high watermark has moved. In
//     Kafka, its consumers get each record up to replica.fetch.wait.max.ms late.
//   - A broker that has lost its controller returns NOT_LEADER_OR_FOLLOWER for an offset beyond its
//     log. Kafka's OFFSET_OUT_OF_RANGE makes a consumer skip or repeat records if there is a new leader.
//   - If records of many partitions are remote, as with tiered storage, a response has those
//     that arrived first. The next responses have the others.
//   - In versions 0 to 3, the size limits count the batches in the log, not the messages that the
//     client gets. If there is a record, the response contains at least one whole message.
//   - In versions 0 to 3, only batches that are compressed with zstd get
//     UNSUPPORTED_COMPRESSION_TYPE. Kafka 3.9 also rejects an empty topic with
//     compression.type=zstd.
//   - Aborted transactions that begin after the returned batches can be listed or omitted
//     differently. Without batches, the list is empty where Kafka's is null.
//   - After a topic is recreated, a fetch session gets INCONSISTENT_TOPIC_ID also for the
//     partitions that the new topic lacks. Kafka returns UNKNOWN_TOPIC_OR_PARTITION for them.
//   - A request that names a partition, but also forgets all partitions of its session, gets an
//     empty response. Kafka reads the partition.

func fetchRecords(s *Server, c *Call, q *kmsg.FetchRequest) (Response, error) {
	reserved := 0 // partitions
	if !c.mayBeDelayed() {
		reserved = countPartitions(q)
	}
	if err := c.reserve(buildCost(reserved)); err != nil {
		return nil, err
	}
	o := newFetchOp(s, c, q)
	o.hooks = s.beginFetch(c, q, o.follower)
	if !isParsable(q) {
		return o.unparsableResponse(c, q), nil
	}
	if code := s.Sessions.Begin(&o.fetch, o.sessionRequest(c, q), steady.Ms(c.Received)); code != protocol.None {
		o.code = code
		return o, nil
	}
	o.plan(c, q)
	err := o.hooks.onFetchPlanned(c, o)
	if err == nil { // a session may have added partitions
		err = c.reserve(buildCost(max(len(o.parts)-reserved, 0)))
	}
	if err != nil {
		o.Release()
		return nil, err
	}
	o.planQuickPoll(c, q.MinBytes)
	o.prepareReads()
	o.moveErrorsToEnd()
	o.sortByBacklog()
	o.read(false)
	if code, hasFailed := o.hooks.onFetchRead(c, o.parts); hasFailed {
		o.finishWithError(code)
		return o, nil
	}
	deadline := c.Received.Add(o.maxWait)
	deadline = o.limitFollowerWait(c.Received, deadline)
	if o.elsewhere > 0 {
		return o.respondWithOlder(deadline), nil
	}
	if o.lacksMemory() {
		o.releaseRecords()
		return &Pending{Held: o.Held(), Wait: func(ctx context.Context) (Response, error) {
			o.readWithMemory(ctx)
			o.finish()
			return o, nil
		}}, nil
	}
	if q.MaxWaitMillis <= 0 || o.fetch.Size == 0 || o.urgent || o.size >= o.minBytes {
		o.finish()
		return o, nil
	}
	return &Pending{Held: o.watch(), Poll: o, Wait: func(ctx context.Context) (Response, error) {
		o.wait(ctx, deadline)
		return o, nil
	}}, nil
}

// limitFollowerWait returns the deadline of a request. An idle follower asks for a long wait, so that
// an idle cluster seldom wakes up. That wait applies only while no partition of its session changes:
// the follower must learn a new high watermark, and repeat its fetch to join the ISR, as early as usual.
func (o *fetchOp) limitFollowerWait(received, deadline time.Time) time.Time {
	if !o.follower || !o.fetch.Incremental || o.minBytes > 1 {
		return deadline
	}
	usual := received.Add(o.s.Config.Duration("replica.fetch.wait.max.ms"))
	if !usual.Before(deadline) {
		return deadline
	}
	if len(o.parts) == 0 {
		o.idleDeadline = deadline
	}
	return usual
}

// isParsable reports whether Kafka can parse a request.
func isParsable(q *kmsg.FetchRequest) bool { return q.IsolationLevel == 0 || q.IsolationLevel == 1 }

// unparsableResponse returns the response to a request that Kafka fails to parse. Before version
// 13, each partition contains the error code, too.
func (o *fetchOp) unparsableResponse(c *Call, q *kmsg.FetchRequest) Response {
	o.code = protocol.UnknownServerError
	o.fetch = fetch.Fetch{Parts: o.fetch.Parts[:0]}
	if c.Header.Version >= 13 {
		return o
	}
	o.fetch.Parts = append(o.fetch.Parts, o.sessionRequest(c, q).Want...)
	o.parts = resizeSlice(o.parts, len(o.fetch.Parts))
	for i := range o.parts {
		o.parts[i] = fetchPart{code: o.code}
	}
	o.prepareReads()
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
	r.ByID = o.byID
	r.Follower = o.follower
	r.UnixMs = call.Received.UnixMilli()
	r.Scope = fetch.Scope{
		MetadataOffset: o.image.Offset,
		Principal:      call.Session.Principal,
		Host:           call.Session.RemoteHost,
		Listener:       o.listener,
		Rack:           request.Rack,
		Version:        o.version,
		Isolation:      request.IsolationLevel,
		ReplicaID:      o.replicaID,
		ReplicaEpoch:   o.replicaEpoch,
	}
	r.ReadAll = o.hooks.needsAllPartitions(call)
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
func (o *fetchOp) plan(call *Call, q *kmsg.FetchRequest) {
	o.isolation = partition.Isolation(q.IsolationLevel)
	allowed := false
	if o.follower {
		o.isolation = partition.ReadToEnd
		allowed = o.s.may(call.Session, acl.ClusterAction, acl.Cluster, acl.ClusterName)
	}
	o.near = o.s.nearbyBrokers(o, q.Rack)
	o.limitConverted()
	o.parts = resizeSlice(o.parts, len(o.fetch.Parts))
	var topic *controller.Topic
	for i := range o.parts {
		w, part := &o.fetch.Parts[i], &o.parts[i]
		if i == 0 || !o.sameTopic(i-1, i) {
			topic = o.topicOf(w)
		}
		o.planPart(i, topic)
		if !o.follower && (i == 0 || part.name != o.parts[i-1].name) {
			allowed = o.s.allows(call.Session, acl.Read, acl.Topic, part.name)
			if !allowed && part.name != "" { // an unknown id has no name
				o.s.logDenial(call.Session, acl.Read, acl.Topic, part.name)
			}
		}
		switch {
		case topic == nil && o.byID && w.LastName == "":
			part.code = protocol.UnknownTopicID
		case !allowed:
			part.code = protocol.TopicAuthorizationFailed
		case topic == nil && w.LastName != "" && o.image.Topic(w.LastName) != nil:
			// The topic was deleted and created again.
			part.code = protocol.InconsistentTopicID
		case topic == nil, w.Index < 0, topic != nil && int(w.Index) >= len(topic.Partitions):
			part.code = protocol.UnknownTopicOrPartition
		}
	}
}

// topicOf returns the topic of a partition, or nil if it does not exist.
func (o *fetchOp) topicOf(w *fetch.Partition) *controller.Topic {
	if o.byID {
		return o.image.TopicByID(w.ID)
	}
	return o.image.Topic(w.Name)
}

// planPart initializes partition i. topic may be nil.
func (o *fetchOp) planPart(i int, topic *controller.Topic) {
	w, part := &o.fetch.Parts[i], &o.parts[i]
	*part = fetchPart{nextOffset: w.Offset}
	if topic != nil {
		part.name = topic.Name
		part.id = partition.ID{Topic: topic.ID, Partition: w.Index}
		w.LastName = topic.Name
	} else { // a session remembers the names of deleted topics
		part.name = cmp.Or(w.Name, w.LastName)
		part.id = partition.ID{Topic: w.ID, Partition: w.Index}
	}
}

// prepareReads gives each partition a fetchRead, unless it has one.
func (o *fetchOp) prepareReads() {
	for i := range o.parts {
		if p := &o.parts[i]; p.fetchRead == nil {
			p.fetchRead = o.takeRead()
			p.req = o.readRequest(&o.fetch.Parts[i], p.skipTo)
		}
	}
}

func (o *fetchOp) readRequest(w *fetch.Partition, skipTo int64) partition.ReadRequest {
	return partition.ReadRequest{
		Format:           formatFor(o.version),
		Offset:           w.Offset,
		SkipTo:           skipTo,
		Isolation:        o.isolation,
		Near:             o.near,
		OnlyLeader:       o.needsLeader(),
		LeaderEpoch:      w.LeaderEpoch,
		LastFetchedEpoch: w.LastEpoch,
		ReplicaID:        o.replicaID,
		ReplicaEpoch:     o.replicaEpoch,
		ReplicaLogStart:  w.LogStart,
		ReplicaCompacted: w.Compacted,
		Subscriber:       w.Subscriber(),
		Memory:           o.memory.allowance(),
		Converted:        &o.memory,
	}
}

// addChanged adds the partitions of the session that have changed since the request began. They were
// idle, so they have passed the checks of plan in the same fetch.Scope. It returns false if the request
// must stop waiting.
func (o *fetchOp) addChanged() bool {
	ok, had := o.fetch.AddChanged(), len(o.parts)
	o.parts = resizeSlice(o.parts, len(o.fetch.Parts))
	for i := had; i < len(o.parts); i++ {
		o.planPart(i, o.topicOf(&o.fetch.Parts[i]))
		o.isUnsorted = true
	}
	return ok
}
