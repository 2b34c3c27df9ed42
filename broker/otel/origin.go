package otel

import (
	"encoding/hex"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol/record"
)

// origin is a span that a client names in the header traceparent of a record (W3C Trace Context).
type origin struct {
	trace   [16]byte
	span    [8]byte
	sampled bool
}

// Limits on the records of a Produce request that are searched for origins. The response waits for
// the search, so the search must be short.
const (
	maxRecords    = 64
	maxCompressed = 32 << 10 // a larger batch is not decompressed
	maxPlain      = 1 << 20
)

// originsOf returns the distinct origins of the records in a request.
func originsOf(q *kmsg.ProduceRequest) (found []origin) {
	left := maxRecords
	look := func(r *record.Record) bool {
		r.EachHeader(func(key, value []byte) bool {
			if string(key) != "traceparent" {
				return true
			}
			if c, ok := parseOrigin(value); ok && !slices.Contains(found, c) {
				found = append(found, c)
			}
			return false
		})
		left--
		return left > 0
	}
	for i := range q.Topics {
		for j := range q.Topics[i].Partitions {
			for rest := q.Topics[i].Partitions[j].Records; left > 0 && len(rest) > 0; {
				batch, after, err := record.Next(rest)
				if err != nil {
					break // the producer gets the error in the response
				}
				rest = after
				if batch.Codec() == record.Uncompressed || len(batch) <= maxCompressed {
					_ = record.RecordsFromClient(batch, maxPlain, look) // likewise
				}
			}
		}
	}
	return found
}

// parseOrigin reads version, trace, span and flags: 00-<32 digits>-<16 digits>-01. Later versions
// may have more after that.
func parseOrigin(b []byte) (c origin, ok bool) {
	const size = 2 + 1 + 32 + 1 + 16 + 1 + 2
	if len(b) < size || b[2] != '-' || b[35] != '-' || b[52] != '-' ||
		len(b) > size && (string(b[:2]) == "00" || b[size] != '-') {
		return c, false
	}
	var version, flags [1]byte
	for _, x := range []struct{ to, from []byte }{
		{version[:], b[:2]},
		{c.trace[:], b[3:35]},
		{c.span[:], b[36:52]},
		{flags[:], b[53:size]},
	} {
		if slices.ContainsFunc(x.from, func(d byte) bool { return d >= 'A' && d <= 'F' }) {
			return c, false
		}
		if _, err := hex.Decode(x.to, x.from); err != nil {
			return c, false
		}
	}
	c.sampled = flags[0]&1 != 0
	return c, version[0] != 0xff && c.trace != [16]byte{} && c.span != [8]byte{}
}
