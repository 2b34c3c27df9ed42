package protocol

import (
	"encoding/binary"
	"fmt"
	"time"
)

// FetchedPartition is a partition in a Fetch response that a follower receives. Records refers to
// the frame.
type FetchedPartition struct {
	Topic UUID
	FetchPartition
	Records []byte
}

// FetchedHead contains the top-level fields of a Fetch response.
type FetchedHead struct {
	ThrottleMs int32
	Code       Code
	SessionID  int32
	// HasOptions is set if the leader supports FollowerOptions. Only then is Held known.
	HasOptions bool
	Held       time.Duration // from the arrival of the request to the start of the response
}

// ReadFetchResponse decodes the body of a Fetch response of version 13 to 18 and calls each for its
// partitions, in order. The argument of each is valid only during the call, but Records stays valid
// as long as body. Aborted transactions are skipped, as followers get none. No memory is allocated
// for partitions.
//
// Errors wrap ErrMalformed. In that case each has been called for the partitions before the error.
func ReadFetchResponse(body []byte, each func(p *FetchedPartition)) (FetchedHead, error) {
	r := reader{b: body}
	h := FetchedHead{ThrottleMs: r.int32(), Code: Code(r.int16()), SessionID: r.int32()}
	var p FetchedPartition
	for topics := r.readCount(); topics > 0 && !r.bad; topics-- {
		r.uuid(&p.Topic)
		for n := r.readCount(); n > 0 && !r.bad; n-- {
			r.fetchedPartition(&p)
			if !r.bad {
				each(&p)
			}
		}
		r.readTags(nil)
	}
	r.readTags(func(tag uint32, b *reader) {
		if tag == FollowerTag {
			h.HasOptions, h.Held = true, time.Duration(b.int64())
		}
	})
	if r.bad || len(r.b) > 0 {
		return h, fmt.Errorf("%w: Fetch response of %d bytes", ErrMalformed, len(body))
	}
	return h, nil
}

func (r *reader) fetchedPartition(p *FetchedPartition) {
	p.Index = r.int32()
	p.Code = Code(r.int16())
	p.HighWatermark = r.int64()
	p.LastStable = r.int64()
	p.LogStart = r.int64()
	for n := r.readCount(); n > 0 && !r.bad; n-- {
		r.skip(8 + 8)
		r.readTags(nil)
	}
	p.PreferredReplica = r.int32()
	p.Records = r.readBytes(r.readCount())
	p.RecordBytes = len(p.Records)
	p.DivergingEpoch = -1
	p.DivergingEnd = -1
	p.LeaderID = -1
	p.LeaderEpoch = -1
	p.CompactedByAll = 0
	r.readTags(func(tag uint32, b *reader) {
		switch tag {
		case 0:
			p.DivergingEpoch = b.int32()
			p.DivergingEnd = b.int64()
		case 1:
			p.LeaderID, p.LeaderEpoch = b.int32(), b.int32()
		case CompactedTag:
			p.CompactedByAll = b.int64()
		}
	})
}

func (r *reader) int64() int64 {
	if len(r.b) < 8 {
		r.fail()
		return 0
	}
	v := int64(binary.BigEndian.Uint64(r.b))
	r.b = r.b[8:]
	return v
}

func (r *reader) uuid(u *UUID) {
	if len(r.b) < len(u) {
		r.fail()
		return
	}
	r.b = r.b[copy(u[:], r.b):]
}

// readCount reads the compact length of an array or of bytes; null counts as 0. The result is at
// most the number of remaining bytes.
func (r *reader) readCount() int {
	n := r.uvarint()
	if n == 0 {
		return 0
	}
	n--
	if uint64(n) > uint64(len(r.b)) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *reader) readBytes(n int) []byte {
	if n > len(r.b) {
		r.fail()
		return nil
	}
	b := r.b[:n:n]
	r.b = r.b[n:]
	return b
}

// readTags reads tagged fields and calls known for each. known may be nil.
func (r *reader) readTags(known func(tag uint32, b *reader)) {
	for n := r.uvarint(); n > 0 && !r.bad; n-- {
		tag, size := r.uvarint(), r.uvarint()
		if uint64(size) > uint64(len(r.b)) {
			r.fail()
			return
		}
		b := reader{b: r.readBytes(int(size))}
		if known != nil {
			known(tag, &b)
			if b.bad {
				r.fail()
			}
		}
	}
}
