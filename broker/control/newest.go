package control

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"weir/protocol/record"
	"weir/schema/recordjson"
)

// newestBytes limits the records beyond summaryRecords that newestRecords returns, and so what it reads.
const newestBytes = 1 << 20

// lookBacks are the offsets before the end from which newestRecords reads until it has enough. Markers and aborted
// records have offsets too.
var lookBacks = []int64{summaryRecords, 32, 256, 4096}

// newestRecords returns up to n of the last records that a read_committed consumer gets, decoded and oldest first,
// and a remark.
func (v view) newestRecords(ctx context.Context, topic string, n int) (newest []Record, note string) {
	for p := range int32(len(v.Topic(topic).Partitions)) {
		b, err := v.bounds(ctx, topic, p)
		var last []Record
		isDone := false
		for i := 0; err == nil && !isDone && i < len(lookBacks); i++ {
			s := scan{topic: topic, partition: p, next: max(b.start, b.stable-lookBacks[i]), end: b.stable, committed: true}
			last, isDone = nil, s.next == b.start
			err = v.scan(ctx, &s, batchBytes, func(r *record.Record) bool {
				var isFull bool
				last, isFull = keepLast(append(last, copyRecord(topic, p, r)), n)
				isDone = isDone || isFull
				return true
			})
		}
		switch {
		case err != nil:
			note = ": incomplete: " + err.Error()
		case b.stable < b.end:
			note = cmp.Or(note, ": an open transaction hides records")
		case !isDone:
			note = cmp.Or(note, fmt.Sprintf(": partition %d ends with aborted or compacted records, and may have older ones", p))
		case len(last) == 0 && b.start < b.end:
			note = cmp.Or(note, fmt.Sprintf(": partition %d has only aborted or compacted records", p))
		}
		newest = append(newest, last...)
		slices.SortStableFunc(newest, func(a, b Record) int { return cmp.Compare(a.Timestamp, b.Timestamp) })
		newest, _ = keepLast(newest, n)
	}
	if len(newest) == 0 {
		note = cmp.Or(note, ": empty")
	}
	// A registry that does not respond must not use up the caller's time.
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	if codec, err := v.control.openCodec(ctx, CodecOptions{Form: recordjson.Readable}); err == nil {
		for i := range newest {
			_ = codec.Decode(ctx, &newest[i]) // the bytes are shown instead
		}
	}
	return newest, note
}

// keepLast removes records from the beginning, and reports whether an older one would be removed too.
func keepLast(all []Record, n int) (_ []Record, isFull bool) {
	size := 0
	for i, r := range slices.Backward(all) {
		size += len(r.Key) + len(r.Value)
		if kept := len(all) - i; kept == n || kept >= summaryRecords && size > newestBytes {
			return slices.Delete(all, 0, i), true
		}
	}
	return all, false
}
