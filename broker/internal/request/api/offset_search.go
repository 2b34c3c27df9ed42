package api

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// offsetSearch finds an offset for one partition of a ListOffsets request. The connection's
// goroutine runs the search first, and must not wait for another machine. If the offset may be that
// of a record that lies elsewhere, this run ends without a result, and searchElsewhere repeats the
// search.
type offsetSearch struct {
	s          *Server
	id         partition.ID
	version    int16
	timestamp  int64
	isolation  partition.Isolation
	epoch      int32
	onlyLeader bool
	most       int32 // the number of offsets that a request of version 0 asks for
	result     *kmsg.ListOffsetsResponseTopicPartition

	ctx       context.Context // ends the search elsewhere; nil if the search must not wait
	elsewhere bool            // the search has ended without a result
}

func newOffsetSearch(
	s *Server, topic *controller.Topic, q *kmsg.ListOffsetsRequest,
	p *kmsg.ListOffsetsRequestTopicPartition, result *kmsg.ListOffsetsResponseTopicPartition,
) offsetSearch {
	x := offsetSearch{
		s:          s,
		id:         partition.ID{Topic: topic.ID, Partition: p.Partition},
		version:    q.Version,
		timestamp:  p.Timestamp,
		isolation:  partition.Isolation(q.IsolationLevel),
		epoch:      p.CurrentLeaderEpoch,
		onlyLeader: q.ReplicaID != debuggingReplica,
		most:       p.MaxNumOffsets,
		result:     result,
	}
	if q.ReplicaID >= 0 || q.ReplicaID == debuggingReplica {
		x.isolation = partition.ReadToEnd
	}
	if q.Version == 0 {
		x.isolation = partition.ReadUncommitted
		x.epoch = -1
		x.onlyLeader = true
	}
	return x
}

// run searches, and reports whether there is a result.
func (x *offsetSearch) run() bool {
	if x.version == 0 {
		offsets, code := x.listBefore()
		x.result.OldStyleOffsets = offsets
		x.result.ErrorCode = int16(code)
		return !x.elsewhere
	}
	r := x.find(x.timestamp)
	if x.elsewhere {
		return false
	}
	if r.Code == protocol.OffsetNotAvailable {
		r.Code = notAvailable(x.version)
	}
	x.result.ErrorCode = int16(r.Code)
	x.result.Offset = r.Offset
	x.result.Timestamp = r.TimestampMs
	if x.version >= 4 {
		x.result.LeaderEpoch = r.LeaderEpoch
	}
	return true
}

// find finds the offset for a timestamp.
func (x *offsetSearch) find(timestamp int64) partition.OffsetResult {
	r := x.s.Replicas.ListOffset(x.id, timestamp, x.isolation, x.epoch, x.onlyLeader)
	if r.InOlder && x.ctx != nil {
		return x.s.Replicas.ListOlder(x.ctx, x.id, timestamp, x.isolation, x.epoch, x.onlyLeader)
	}
	x.elsewhere = x.elsewhere || r.InOlder
	return r
}

// listBefore returns the offsets for version 0 of ListOffsets: the offset of a time, and then the
// first offset of the log, as far as the client wants both.
func (x *offsetSearch) listBefore() ([]int64, protocol.Code) {
	wanted := x.find(x.timestamp)
	if wanted.Code == protocol.None && wanted.Offset < 0 { // all records are older
		wanted = x.find(latestTimestamp)
	}
	first := x.find(earliestTimestamp)
	for _, code := range []protocol.Code{wanted.Code, first.Code} {
		if code != protocol.None {
			return nil, code
		}
	}
	offsets := []int64{wanted.Offset}
	if first.Offset < wanted.Offset {
		offsets = append(offsets, first.Offset)
	}
	return offsets[:min(max(int(x.most), 0), len(offsets))], protocol.None
}

// olderOffsetsWait returns how long a ListOffsets request may wait for records that lie elsewhere.
func (s *Server) olderOffsetsWait(q *kmsg.ListOffsetsRequest) time.Duration {
	if q.TimeoutMillis > 0 {
		return time.Duration(q.TimeoutMillis) * time.Millisecond
	}
	layers := s.layers(s.Image())
	return layers.Duration("remote.list.offsets.request.timeout.ms")
}

// maxSearches limits the partitions of a request that are searched elsewhere at the same time.
const maxSearches = 16

// searchElsewhere repeats searches that have ended without a result. They may now wait for other
// machines.
func searchElsewhere(all []offsetSearch, wait time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	next := make(chan *offsetSearch)
	var running sync.WaitGroup
	for range min(len(all), maxSearches) {
		running.Add(1)
		go func() {
			defer running.Done()
			for x := range next {
				x.ctx = ctx
				x.elsewhere = false
				x.run()
			}
		}()
	}
	for i := range all {
		next <- &all[i]
	}
	close(next)
	running.Wait()
}
