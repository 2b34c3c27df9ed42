package fetch

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
)

// TxnState says whether read_committed consumers get a record.
type TxnState int8

const (
	// Committed is also the state of records outside of transactions.
	Committed TxnState = iota
	// Aborted records are never returned to read_committed consumers.
	Aborted
	// Uncommitted records are transactional, and at or after the last stable offset. Brokers do not
	// say how their transaction ends until all earlier transactions have ended.
	Uncommitted
)

// String returns the state's name, or "" for Committed.
func (s TxnState) String() string { return [...]string{"", "aborted", "uncommitted"}[s] }

// Record is a record that a Reader has read.
type Record struct {
	*kgo.Record
	State TxnState
}

// Span selects the batches of a partition that have an offset in [From, To), and of their records
// those in [Begin, End). The wider range lets a caller use all of a batch that was decompressed.
type Span struct {
	Partition            int32
	Begin, From, To, End int64
	MaxBytes             int32 // replaces the constant MaxBytes, unless it is 0

	counted int64 // an earlier chunk has counted the aborted records before this offset
}

// Chunk is the result of one fetch from a partition.
type Chunk struct {
	Partition   int32
	Records     []Record // without transaction markers
	Next        int64    // the first offset that was not read
	Stable, End int64    // as in Bounds, at the time of the fetch
	Err         error    // if set, there are no records, and Next has not advanced

	runs     []run   // not yet decoded into Records
	from     int64   // of its span
	aborted  int     // records that ReadCommitted has left out
	epoch    int32   // the leader epoch of the last batch, or -1
	largest  int     // the size of the largest batch
	response *memory // that all chunks of a request share
}

// run is consecutive whole batches with the same state, whose CRCs are checked.
type run struct {
	data  []byte
	begin int64 // the records before this offset are not wanted
	state TxnState

	// Only a merge uses the rest.
	memory  *memory // that data is a part of
	spilled extent  // replaces data and memory
	hasTime bool
	time    int64 // of the first wanted record
}

// fill sets a chunk to the intact batches in the response for its partition. The next fetch fails at a damaged one.
func (r *Reader) fill(c *Chunk, s Span, answer *kmsg.FetchResponseTopicPartition, committed bool) {
	if c.Err = kerr.ErrorForCode(answer.ErrorCode); c.Err != nil {
		return
	}
	c.Stable, c.End = answer.LastStableOffset, answer.HighWatermark
	if c.Stable < 0 { // a broker without transactions
		c.Stable = c.End
	}
	rest, err := withoutMessages(answer.RecordBatches, s.From)
	c.response.size += max(len(rest), len(answer.RecordBatches))
	txns, canExtend := newAbortedTxns(answer.AbortedTransactions), false
	for len(rest) > 0 && !isCutOff(rest) && !messageset.IsSet(rest) {
		b, after, invalid := record.Next(rest)
		if invalid == nil && !b.CheckCRC() {
			invalid = fmt.Errorf("%w: the batch at offset %d has a wrong CRC", protocol.ErrMalformed, b.BaseOffset())
		}
		if invalid != nil {
			err = invalid
			break
		}
		if b.BaseOffset() >= s.To {
			c.Next = max(c.Next, s.To) // compaction has removed the offsets before the batch
			break
		}
		state := Committed
		if txns.contains(b) {
			state = Aborted
		} else if r.Isolation == ReadMarked && !committed && b.Transactional() {
			state = Uncommitted
		}
		// An offset that an earlier batch has covered is never returned again.
		begin := s.Begin
		if c.Next > s.From {
			begin = c.Next
		}
		isSkipped := b.NextOffset() <= c.Next || b.Control() && !r.keepsMarkers
		switch last := len(c.runs) - 1; {
		case isSkipped:
		case state == Aborted && r.Isolation == ReadCommitted:
			offsets := min(b.NextOffset(), s.End) - max(b.BaseOffset(), begin, s.counted)
			c.aborted += int(max(0, min(offsets, int64(b.Count()))))
			isSkipped = true
		case canExtend && c.runs[last].state == state && b.BaseOffset() >= begin:
			c.runs[last].data = c.runs[last].data[:len(c.runs[last].data)+len(b)]
		default:
			c.runs = append(c.runs, run{data: rest[:len(b)], begin: begin, state: state})
		}
		c.Next, c.epoch, c.largest = max(c.Next, min(b.NextOffset(), s.End)), b.LeaderEpoch(), max(c.largest, len(b))
		rest, canExtend = after, !isSkipped
	}
	if c.Next == s.From {
		c.Err = err
	}
}

// isCutOff reports whether data ends within its first batch or message, as Kafka's responses do at their limit.
func isCutOff(data []byte) bool {
	const minMessageSize = 26                                                  // of an empty message in the oldest format
	return len(data) < minMessageSize || record.Batch(data).Size() > len(data) // messages have their size at the same place
}

// withoutMessages converts the messages from before Kafka 0.11 with which data begins, if any. It may stop early,
// but not before the offset from.
func withoutMessages(data []byte, from int64) (batches []byte, err error) {
	const maxMessage = 64 << 20 // decompressed, as a broker accepts it
	if isCutOff(data) || !messageset.IsSet(data) {
		return data, nil
	}
	for last := int64(-1); !isCutOff(data) && err == nil && (len(batches) < MaxBytes || last < from); {
		size := record.Batch(data).Size()
		if size <= 0 {
			return batches, fmt.Errorf("%w: a message of %d bytes", protocol.ErrMalformed, size)
		}
		last = record.Batch(data).BaseOffset() // a message has the offset of its last record
		batches, err = messageset.AppendBatches(batches, data[:size], maxMessage)
		data = data[size:]
	}
	return batches, err
}

// abortedTxns tracks the aborted transactions of a response. Each lasts from its first offset to
// its producer's next marker.
type abortedTxns struct {
	ahead  []kmsg.FetchResponseTopicPartitionAbortedTransaction // by first offset
	active map[int64]bool                                       // by producer id
}

func newAbortedTxns(all []kmsg.FetchResponseTopicPartitionAbortedTransaction) abortedTxns {
	slices.SortFunc(all, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	return abortedTxns{all, map[int64]bool{}}
}

// contains reports whether a batch is aborted. It has to see all batches and markers in order.
func (t *abortedTxns) contains(b record.Batch) bool {
	if !b.Transactional() {
		return false
	}
	for ; len(t.ahead) > 0 && t.ahead[0].FirstOffset <= b.LastOffset(); t.ahead = t.ahead[1:] {
		t.active[t.ahead[0].ProducerID] = true
	}
	if b.Control() {
		delete(t.active, b.ProducerID())
	}
	return t.active[b.ProducerID()]
}
