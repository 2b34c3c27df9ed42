package replica

import (
	"slices"
	"time"
)

// The link is unused for one round trip of each request, so a response must last many round trips to
// fill it. But new records of all partitions wait for its end. So responses are sized by time
// (decision 0033).
const (
	busyRoundTrips    = 16
	catchUpRoundTrips = 4                      // while a replica outside the ISR gets records, for which no producer waits
	maxRoundTrip      = 150 * time.Millisecond // longer ones get no more time
	// narrowLinkTime limits responses below their default size if the round trip is short.
	narrowLinkTime = 250 * time.Millisecond
	maxSizedBytes  = 30 << 20 // internal/sys/buffer recycles no more than 32 MiB
	// After this many requests, one reads the partitions in turn. Otherwise, a batch that exceeds the
	// limits might never be first in a response.
	maxSmallestFirst = 3
)

// fetchSizer chooses the limits of a fetcher's requests.
type fetchSizer struct {
	link                Link
	maxBytes, partBytes int32
	smallestFirst       int // consecutive requests with that option

	// Since the last request.
	bytes        int
	isCatchingUp bool
}

// count counts the records of a partition in a response.
func (z *fetchSizer) count(bytes int, isCatchingUp bool) {
	z.bytes += bytes
	z.isCatchingUp = z.isCatchingUp || bytes > 0 && isCatchingUp
}

// next sets the limits of the next request. link is zero if it is unknown.
func (z *fetchSizer) next(s *fetchSettings, link Link) {
	if z.bytes > int(z.maxBytes/2) && z.smallestFirst < maxSmallestFirst {
		z.smallestFirst++
	} else {
		z.smallestFirst = 0
	}
	z.link, z.maxBytes, z.partBytes = link, s.maxBytes, s.partBytes
	if s.sizesToLink && link.MaxBytes > 0 {
		roundTrips := time.Duration(busyRoundTrips)
		if z.isCatchingUp {
			roundTrips = catchUpRoundTrips
		}
		bytesIn := func(d time.Duration) int32 { return int32(min(link.Rate*d.Seconds(), maxSizedBytes)) }
		// The measured rate includes one round trip, so it only grows if a request may take several.
		d := max(roundTrips*min(link.RoundTrip, maxRoundTrip), 3*link.RoundTrip)
		z.partBytes = max(s.partBytes, bytesIn(d))
		z.maxBytes = max(z.partBytes, min(s.maxBytes, max(s.minBytes, bytesIn(narrowLinkTime))))
	}
	if link.MaxBytes > 0 {
		z.maxBytes = int32(min(int(z.maxBytes), link.MaxBytes))
	}
	z.bytes, z.isCatchingUp = 0, false
}

// sizeRequest sets the limits of the next request on conn.
func (f *fetcher) sizeRequest(conn Leader) {
	var link Link
	if l, ok := conn.(LinkedLeader); ok {
		link = l.Link()
	}
	if f.key.paced {
		link.Rate = f.m.fetchers.pacer.limit(link.Rate)
	}
	f.sizer.next(&f.m.fetchers.fetchSettings, link)
	f.req.MaxBytes, f.req.SmallestFirst = f.sizer.maxBytes, f.sizer.smallestFirst > 0
}

// partitionLimit returns the size limit of a partition. A throttle is checked only between reads, so
// a replica that may be throttled keeps the configured size.
func (f *fetcher) partitionLimit(p *followedPartition) int32 {
	if p.hasThrottles && !f.isInISR(p) {
		return f.m.fetchers.fetchSettings.partBytes
	}
	return f.sizer.partBytes
}

func (f *fetcher) isInISR(p *followedPartition) bool {
	meta := f.m.image.Load().TopicByID(p.id.Topic).Partition(p.id.Partition)
	return meta != nil && slices.Contains(meta.ISR, f.m.cfg.NodeID)
}
