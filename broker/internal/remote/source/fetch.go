package source

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/peer"
	"weir/protocol"
	"weir/protocol/response"
)

// Want is a partition to fetch.
type Want struct {
	TopicPartition
	// ID is the topic's id, or zero if it is unknown. With an id, the source returns
	// UNKNOWN_TOPIC_ID if the topic was deleted, even if there is another one with its name.
	ID          protocol.UUID
	Offset      int64
	MaxBytes    int32
	LeaderEpoch int32 // the epoch of the leader as the caller knows it, or -1
	LastEpoch   int32 // the epoch of the record before Offset, or -1 not to compare histories
}

// FetchRequest says what a Fetcher fetches.
type FetchRequest struct {
	Wants    []Want // all partitions, also in a session
	MaxWait  time.Duration
	MinBytes int32
	MaxBytes int32
	// Committed limits the records to those below the last stable offset, and asks for the aborted
	// transactions among them.
	Committed bool
	// Session lets the source remember the partitions, so that a request only has to name those
	// that have changed. The response then has only partitions with news. Use it to fetch many
	// partitions again and again.
	Session bool
}

// Fetched is what the source has returned for a partition. It is valid until the next Fetch.
type Fetched struct {
	TopicPartition
	Code          protocol.Code
	Start         int64 // the first offset; -1 before Kafka 1.0
	HighWatermark int64
	LastStable    int64
	// Records are whole batches. The first one can begin before the offset in the request. Their
	// CRC was not checked.
	Records []byte
	Aborted []Aborted // transactions that have records or their marker among Records
	// The source's history differs from the caller's if DivergingEpoch is not -1. It is the largest
	// epoch of the source that is not above Want.LastEpoch, and ends at DivergingEnd.
	DivergingEpoch int32
	DivergingEnd   int64
}

// Aborted is an aborted transaction.
type Aborted struct {
	ProducerID int64
	First      int64 // its first offset in the partition
}

// Fetcher fetches records from one broker. It has at most one request in flight, and keeps the
// memory of the last response. It is not safe for concurrent use.
type Fetcher struct {
	c      *Client
	broker int32
	conn   *peer.Conn // nil without a connection
	renew  interface{ RenewAt() time.Time }
	its    versions // of the broker

	q         kmsg.FetchRequest
	r         kmsg.FetchResponse
	session   fetchSession
	converted []byte
	aborted   []Aborted
}

// NewFetcher returns a Fetcher for a broker, which connects when it is used.
func (c *Client) NewFetcher(broker int32) *Fetcher {
	return &Fetcher{c: c, broker: broker, q: kmsg.NewFetchRequest()}
}

// SessionID returns the id of the fetch session, or 0 if there is none.
func (f *Fetcher) SessionID() int32 { return f.session.id }

// Close closes the connection. The Fetcher can be used again.
func (f *Fetcher) Close() {
	if f.conn != nil {
		f.conn.Close()
	}
	f.conn = nil
	f.session.end()
}

// IsThrottled reports whether the last response was limited by a quota. It can lack records that
// the source has.
func (f *Fetcher) IsThrottled() bool { return f.r.ThrottleMillis > 0 }

// Fetch sends a request and calls each for the partitions in the response. It does not try again
// after an error.
func (f *Fetcher) Fetch(ctx context.Context, q *FetchRequest, each func(p *Fetched)) error {
	if err := f.connect(ctx); err != nil {
		return err
	}
	code, err := f.fetchOnce(ctx, q, each)
	switch {
	case err != nil:
		f.Close()
		return err
	case code == protocol.None:
		return nil
	}
	// The broker has forgotten the session, or a topic was created again.
	if f.session.id == 0 {
		return fmt.Errorf("Fetch: %w", code)
	}
	f.session.end()
	code, err = f.fetchOnce(ctx, q, each)
	if err != nil {
		f.Close()
		return err
	}
	if code != protocol.None {
		return fmt.Errorf("Fetch: %w", code)
	}
	return nil
}

// connect connects to the broker if there is no connection, or if its login is about to expire.
func (f *Fetcher) connect(ctx context.Context) error {
	if f.conn != nil && f.renew != nil && !time.Now().Before(f.renew.RenewAt()) {
		f.Close()
	}
	if f.conn != nil {
		return nil
	}
	its, err := f.c.versionsFrom(ctx, f.broker)
	if err != nil {
		return err
	}
	nc, err := f.c.dial(ctx, f.broker)
	if err != nil {
		return err
	}
	f.its = its
	f.renew, _ = nc.(interface{ RenewAt() time.Time })
	f.conn = peer.NewConn(nc, f.c.cfg.ClientID, response.MaxSize)
	return nil
}

// fetchOnce sends a request. code is an error of the whole request.
func (f *Fetcher) fetchOnce(
	ctx context.Context, q *FetchRequest, each func(p *Fetched),
) (code protocol.Code, err error) {
	if err := f.setVersion(q); err != nil {
		return protocol.None, err
	}
	f.buildRequest(q)
	conn := f.conn
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	body, err := conn.Exchange(&f.q, q.MaxWait+f.c.cfg.Timeout)
	if !stop() {
		return protocol.None, context.Cause(ctx)
	}
	if err != nil {
		return protocol.None, err
	}
	f.r.Version = f.q.Version
	if err := protocol.DecodeResponse(&f.r, body, nil); err != nil {
		return protocol.None, err
	}
	if code := protocol.Code(f.r.ErrorCode); code != protocol.None {
		return code, nil
	}
	if q.Session {
		f.session.advance(f.r.SessionID)
	}
	return protocol.None, f.readPartitions(each)
}

const (
	topicIDs   = 13 // the first version of Fetch with ids instead of names
	sessions   = 7  // the first version with sessions
	withoutIDs = topicIDs - 1
)

// setVersion sets the version of the request. Only old versions can ask for topics by name.
func (f *Fetcher) setVersion(q *FetchRequest) error {
	limit := int16(noLimit)
	for i := range q.Wants {
		if q.Wants[i].ID == (protocol.UUID{}) {
			limit = withoutIDs
			break
		}
	}
	v, err := f.its.choose(int16(kmsg.Fetch), limit)
	if err != nil {
		return err
	}
	if (v < topicIDs) != (f.q.Version < topicIDs) {
		f.session.end()
	}
	f.q.Version = v
	return nil
}

// buildRequest fills in the request. In a session, it has only what has changed.
func (f *Fetcher) buildRequest(q *FetchRequest) {
	k := &f.q
	k.MaxWaitMillis = int32(q.MaxWait / time.Millisecond)
	k.MinBytes = q.MinBytes
	k.MaxBytes = q.MaxBytes
	k.IsolationLevel = 0
	if q.Committed {
		k.IsolationLevel = 1
	}
	k.Topics = k.Topics[:0]
	k.ForgottenTopics = k.ForgottenTopics[:0]
	if !q.Session || k.Version < sessions {
		f.session.end()
		k.SessionID = 0
		k.SessionEpoch = -1
		f.session.setNames(q.Wants)
		for i := range q.Wants {
			addWant(k, &q.Wants[i])
		}
		return
	}
	k.SessionID, k.SessionEpoch = f.session.id, f.session.epoch
	f.session.addChanges(k, q.Wants)
}

// addWant adds a partition to a request.
func addWant(k *kmsg.FetchRequest, w *Want) {
	n := len(k.Topics)
	if n == 0 || k.Topics[n-1].Topic != w.Topic {
		if n < cap(k.Topics) {
			k.Topics = k.Topics[:n+1]
		} else {
			k.Topics = append(k.Topics, kmsg.FetchRequestTopic{})
		}
		t := &k.Topics[n]
		t.Topic = w.Topic
		t.TopicID = w.ID
		t.Partitions = t.Partitions[:0]
		n++
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = w.Partition
	p.CurrentLeaderEpoch = w.LeaderEpoch
	p.FetchOffset = w.Offset
	p.LastFetchedEpoch = w.LastEpoch
	p.PartitionMaxBytes = w.MaxBytes
	k.Topics[n-1].Partitions = append(k.Topics[n-1].Partitions, p)
}
