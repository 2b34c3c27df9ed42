package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// longPoll returns a request that waits a second for an empty partition, and creates a session.
func longPoll(b *fetchBed, replica int32) *kmsg.FetchRequest {
	id := protocol.UUID{0: 9}
	b.createTopic("t", id, 1, 1, 2)
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.SessionEpoch, q.MinBytes, q.MaxWaitMillis, q.ReplicaState.ID = 17, 0, 1, 1000, replica
	q.Topics = []kmsg.FetchRequestTopic{{TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	return q
}

func TestOnlyTaggedFollowersAreInterrupted(t *testing.T) {
	for _, tc := range []struct {
		replica int32
		options protocol.FollowerOptions
		want    bool
	}{{2, protocol.Interruptible, true}, {2, 0, false}, {-1, protocol.Interruptible, false}} {
		synctest.Test(t, func(t *testing.T) {
			b, who := newFetchBed(t), &Session{Principal: "User:a"}
			q := longPoll(b, tc.replica)
			protocol.SetFollowerOptions(q, tc.options)
			for range 2 {
				who.Interrupt() // between requests, it has no effect
				f := b.send(who, q, nil)
				if synctest.Wait(); f.isDone() {
					t.Fatalf("%+v: the request did not wait", tc)
				}
				who.Interrupt()
				if synctest.Wait(); f.isDone() != tc.want {
					t.Errorf("%+v: got the opposite", tc)
				}
				time.Sleep(2 * time.Second) // virtual; outlasts the request
			}
		})
	}
}

func TestQuickTimingSparesFollowers(t *testing.T) {
	for replica, want := range map[int32]bool{-1: true, 2: false} {
		synctest.Test(t, func(t *testing.T) {
			b := newFetchBed(t)
			b.s.QuickTiming = true
			f := b.send(&Session{Principal: "User:a", SoftwareName: "kgo"}, longPoll(b, replica), nil)
			time.Sleep(2 * minQuickInterval) // virtual; outlasts only a quick poll
			if f.isDone() != want {
				t.Errorf("replica id %d: the request has ended early: %v, want %v", replica, !want, want)
			}
			time.Sleep(2 * time.Second) // virtual; outlasts the request
		})
	}
}

type closedPeer struct{}

func (closedPeer) HasClosed() bool { return true }

func TestClosedConnectionGetsNoSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newFetchBed(t)
		f := b.send(&Session{Principal: "User:a", Peer: closedPeer{}}, longPoll(b, -1), nil)
		time.Sleep(2 * time.Second) // virtual; outlasts the request
		if id := f.response(t, 17).SessionID; id != 0 || b.s.Sessions.Len() != 0 {
			t.Errorf("got session %d, of %d", id, b.s.Sessions.Len())
		}
	})
}
