package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/share"
	"weir/protocol"
	"weir/security/acl"
)

// ShareFetch (78), v1-2. Answered by the partition leader (KIP-932).
//
// Versions: 2 strict record limit (KIP-1206), renewal of acquisition locks (KIP-1222).
// Needs: READ on Group; READ on each Topic. share.version must be finalized at 1.
// Differs from Kafka:
//   - A member over its quota for fetched bytes still gets this response; its next request is
//     delayed. Kafka drops the records of the response, and the member gets them only after their
//     locks have run out.
//   - If a member has acquired few records of a large, uncompressed batch, the response has only
//     these records.
//   - An error of a partition names a leader only if the leader has changed. Kafka names broker 0
//     otherwise, and some clients then look for the partition there.
//   - After deleted or aborted records, the same response continues with the next records. Kafka
//     first returns an empty response.
//   - If the log starts within a batch, the deleted records of that batch are not acquired. Kafka
//     can deliver them.
//   - Records that were acquired together can be redelivered in smaller groups than in Kafka, if
//     they exceed the record limit or are close to the delivery limit.
//   - If a memory limit leaves no capacity for its wait, a request ends early, as a Fetch does.
//   - The response lists each partition that the request names. Within a session, Kafka omits those
//     without records or errors.
//   - After a reset, a partition that a request both adds and forgets stays in the session.

func shareFetch(s *Server, c *Call, q *kmsg.ShareFetchRequest) (Response, error) {
	o := &shareFetchOp{s: s, session: c.Session}
	if o.code = s.checkShareMember(c.Session, q.GroupID, q.MemberID); o.code != protocol.None {
		return o, nil
	}
	renew := c.Header.Version >= 2 && q.IsRenewAck
	if renew && (q.MaxBytes != 0 || q.MinBytes != 0 || q.MaxRecords != 0 || q.MaxWaitMillis != 0) {
		o.code = protocol.InvalidRequest
		return o, nil
	}
	want, forget, acks := sharePartitions(q)
	session, code := s.ShareGroups.OpenSession(c.Session, *q.GroupID, *q.MemberID, q.ShareSessionEpoch, want,
		s.keepAdded(want, forget, acks), len(acks) > 0)
	wait := time.Duration(max(q.MaxWaitMillis, 0)) * time.Millisecond
	o.code = code
	if code == protocol.ShareSessionLimitReached {
		left := c.Received.Add(wait).Sub(s.Now())
		if left <= 0 {
			return o, nil
		}
		// The response waits, because the client would otherwise try again at once. In the
		// meantime, the session of another client may end, possibly an earlier session of this
		// client.
		c.Room = nil // it belongs to the connection's next request by then
		return &Pending{Wait: func(ctx context.Context) (Response, error) {
			if !s.ShareGroups.AwaitRoom(ctx, left) {
				return o, nil
			}
			resp, err := shareFetch(s, c, q)
			if p, ok := resp.(*Pending); ok {
				return p.Wait(ctx)
			}
			return resp, err
		}}, nil
	} else if code != protocol.None {
		return o, nil
	}
	c.Session.sharing.Store(true)
	o.lockMs = int32(s.ShareGroups.Config(*q.GroupID).LockMs)
	o.all = q.ShareSessionEpoch == 0
	hooks := s.beginShareFetch(c)
	o.plan(c, q, hooks, session, want)
	if err := c.reserve(o.Held()); err != nil {
		return nil, err
	}
	if hasFailed, err := hooks.onShareFetchPlanned(c, o, acks); err != nil {
		return nil, err
	} else if hasFailed {
		wait, o.fetch.MayWait = 0, false
	}
	if o.code != protocol.None {
		return o, nil
	}
	call := s.acknowledge(c.Session, *q.GroupID, *q.MemberID, acks, c.Header.Version >= 2, renew)
	finish := func(outcomes []operationResult) Response {
		o.fetch.End()
		o.addAcknowledgements(acks, outcomes)
		if q.ShareSessionEpoch == -1 {
			s.ShareGroups.EndSession(*q.GroupID, *q.MemberID)
		}
		o.countRecords(c.Quota)
		return o
	}
	if renew || o.fetch.Size() == 0 || o.fetch.HasEnough() && o.fetch.Read() ||
		wait == 0 && !o.fetch.NeedsOlder() {
		return call.respond(finish), nil
	}
	deadline := c.Received.Add(wait)
	o.maxWait, o.fetch.Stop = wait, make(chan struct{})
	isQuick := s.isQuickPoll(c, q.MinBytes, wait)
	return &Pending{Held: o.Held(), Poll: o, Wait: func(ctx context.Context) (Response, error) {
		d := deadline.Sub(s.Now())
		if isQuick {
			s.quickPolls.Add(1)
			defer s.quickPolls.Add(-1)
			d = min(d, s.quickInterval())
			o.fetch.Extend = func() time.Duration { return s.extendQuickPoll(s.hasFault(kmsg.ShareFetch), deadline) }
		}
		o.fetch.Wait(ctx, d)
		resp := call.respond(finish)
		if p, ok := resp.(*Pending); ok {
			return p.Wait(ctx)
		}
		return resp, nil
	}}, nil
}

// checkShareMember does the checks that ShareFetch and ShareAcknowledge have in common.
func (s *Server) checkShareMember(who *Session, group, member *string) protocol.Code {
	switch {
	case !s.servesShares():
		return protocol.UnsupportedVersion
	case group == nil:
		return protocol.InvalidRequest
	case !s.mayGroup(who, acl.Read, *group):
		return protocol.GroupAuthorizationFailed
	case !isMemberID(member):
		return protocol.InvalidRequest
	}
	return protocol.None
}

// sharePartitions returns the partitions that a request names, and its acknowledgements.
func sharePartitions(q *kmsg.ShareFetchRequest) (want, forget []partition.ID, acks []shareAck) {
	for i := range q.Topics {
		topic := &q.Topics[i]
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			id := partition.ID{Topic: topic.TopicID, Partition: p.Partition}
			want = append(want, id)
			if len(p.AcknowledgementBatches) > 0 {
				ack := shareAck{id: id}
				for k := range p.AcknowledgementBatches {
					batch := &p.AcknowledgementBatches[k]
					ack.add(batch.FirstOffset, batch.LastOffset, batch.AcknowledgeTypes)
				}
				acks = append(acks, ack)
			}
		}
	}
	for i := range q.ForgottenTopicsData {
		data := &q.ForgottenTopicsData[i]
		for _, p := range data.Partitions {
			forget = append(forget, partition.ID{Topic: data.TopicID, Partition: p})
		}
	}
	return want, forget, acks
}

// plan prepares the reads, in the session's order.
func (o *shareFetchOp) plan(
	call *Call, q *kmsg.ShareFetchRequest, h hooks, session *share.Session, fresh []partition.ID,
) {
	s := o.s
	o.fetch = share.Fetch{
		Manager:    s.ShareGroups,
		Group:      *q.GroupID,
		Member:     *q.MemberID,
		Strict:     q.ShareAcquireMode == 1,
		MayWait:    q.MaxWaitMillis > 0,
		MaxRecords: int64(q.MaxRecords),
		BatchSize:  int64(q.BatchSize),
		MaxBytes:   min(q.MaxBytes, s.FetchMaxBytes),
		Refetch:    h.refetch,
	}
	o.memory = s.newRecordMemory(maxKeptByShareFetch)
	o.fetch.Memory = o.memory.allowance()
	o.fetch.OlderWait = s.olderWait
	if call.Quota != nil {
		o.fetch.MaxBytes = min(o.fetch.MaxBytes, call.Quota.MaxFetch())
	}
	o.fetch.MinBytes = int64(min(q.MinBytes, o.fetch.MaxBytes))
	img := s.Image()
	scope := share.Scope{MetadataOffset: img.Offset, Principal: call.Session.Principal, Host: call.Session.RemoteHost}
	ids := o.fetch.Begin(session, scope, h.needsAllPartitions(call))
	o.fetch.Parts = make([]share.Part, 0, len(ids))
	for _, id := range ids {
		p := share.Part{ID: id}
		switch topic := img.TopicByID(p.ID.Topic); {
		case topic == nil:
			p.Code = protocol.UnknownTopicID
		case !s.may(call.Session, acl.Read, acl.Topic, topic.Name):
			p.Code = protocol.TopicAuthorizationFailed
		case topic.Partition(p.ID.Partition) == nil:
			p.Code = protocol.UnknownTopicOrPartition
		}
		o.fetch.Parts = append(o.fetch.Parts, p)
	}
	o.fresh = map[partition.ID]bool{}
	if !o.all {
		for _, id := range fresh {
			o.fresh[id] = true
		}
	}
}
