package protocol

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// CompactedTag is a tagged field that Weir adds to the partitions of a follower's Fetch. In the
// request it has the offset up to which the follower has compacted its log, and in the response the
// offset up to which all replicas have. Both are an int64, and are omitted if they are 0. Brokers
// that do not know the field skip it.

// SetCompacted adds the offset up to which a follower has compacted its log to its request.
func SetCompacted(p *kmsg.FetchRequestTopicPartition, offset int64) {
	if offset > 0 {
		p.UnknownTags.Set(CompactedTag, append64(nil, offset))
	}
}

// Compacted returns the offset that SetCompacted has added, or 0.
func Compacted(p *kmsg.FetchRequestTopicPartition) (offset int64) {
	if p.UnknownTags.Len() == 0 {
		return 0
	}
	p.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == CompactedTag && len(value) == 8 {
			offset = int64(binary.BigEndian.Uint64(value))
		}
	})
	return offset
}
