package api

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testheap"
	"weir/protocol"
)

// countingRoom is a Room and a LateRoom without a limit.
type countingRoom struct {
	noRoom
	early, late int
}

func (r *countingRoom) Reserve(bytes int) error { r.early += bytes; return nil }
func (r *countingRoom) ReserveLate(bytes int)   { r.late = bytes }

// What a Fetch reports and reserves is close to its live heap: while it waits, and with its response.
func TestFetchCountsWhatItHolds(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("the race detector changes the size of the heap")
	}
	const consumers, partitions = 100, 300
	b := newFetchBed(t)
	b.createTopic("t", idleTopic, partitions, 1)
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.MinBytes, q.MaxBytes, q.MaxWaitMillis, q.SessionEpoch = 16, 1, 1<<20, 3_600_000, -1
	q.Topics = []kmsg.FetchRequestTopic{{TopicID: idleTopic}}
	for n := range int32(partitions) {
		b.produce(partition.ID{Topic: idleTopic, Partition: n})
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = n, 1, 1<<20
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, p)
	}
	before := testheap.Live()
	expect := func(what string, counted int, most float64) {
		t.Helper()
		live := float64(testheap.Live()-before) / consumers
		if ratio := float64(counted) / live; ratio < 0.9 || ratio > most {
			t.Errorf("%s: %d bytes are counted for %.0f", what, counted, live)
		}
	}
	var polls []*Pending
	var room countingRoom
	for range consumers {
		room = countingRoom{}
		r, err := fetchRecords(b.s, &Call{Header: protocol.Header{Key: 1, Version: 16}, Room: &room,
			Session: &Session{Principal: "User:a"}, Received: time.Now()}, q)
		b.must(err)
		polls = append(polls, r.(*Pending))
	}
	expect("waiting", polls[0].Held, 1.3)
	if each := polls[0].Held / partitions; each > 330 {
		t.Errorf("a waiting Fetch holds %d bytes for each partition, more than the manual says", each)
	}

	var responses []Streamed
	for _, p := range polls {
		p.Poll.EndWait()
		r, err := p.Wait(WithLateRoom(context.Background(), &room))
		b.must(err)
		defer r.(Streamed).Release()
		b.must(r.(Streamed).Stream(0, new(sentFetch)))
		responses = append(responses, r.(Streamed))
	}
	expect("the response", responses[0].Held(), 1.3)
	// Whether partitions have records is known only afterwards.
	expect("reserved before the wait", room.early, 2)
	expect("reserved after the wait", room.late, 2)
}
