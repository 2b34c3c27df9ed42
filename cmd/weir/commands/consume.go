package commands

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/jsonline"
	"weir/registry/serde"
)

// Reading says which records Consume prints. Each field that is set leaves out more of them.
type Reading struct {
	Topic      string
	Partitions []int32   // nil for all
	Offset     string    // the first offset in each partition, for parseOffset; "" for the start
	Since      time.Time // only records of this time or later
	Last       *int      // only this number of records, the newest; nil for all
	Count      *int      // stop after this number of records; nil for no limit
	Follow     bool      // wait for new records
	Keys       bool      // print keys too
	Schemas
}

// Consume prints the records that a topic has now. With Follow, it also prints new records.
func Consume(ctx context.Context, o Options, s Streams, what Reading) error {
	seen := &answers{}
	c, err := Connect(ctx, o, s, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.FetchMaxWait(quiet/6), kgo.WithHooks(seen), kgo.KeepRetryableFetchErrors())
	if err != nil {
		return err
	}
	defer c.Close()
	o = c.Options
	spans, err := c.spansOf(ctx, what)
	if err != nil {
		return err
	}
	r := &reader{Session: c, what: what, seen: seen, progress: newProgress(s.Err, "read")}
	r.take = r.format
	r.toTerminal = Terminal(s.Out)
	if r.toTerminal {
		r.out = nil // the records themselves show the progress
	}
	r.decoder, err = newDecoder(ctx, what.Schemas, c.settings, func(problem string) {
		r.clear()
		fmt.Fprintf(s.Err, "%s: %s\n", o.Server, escapeHidden(problem)) // it can quote the data
	})
	if err != nil {
		return err
	}
	switch {
	case what.Count != nil && *what.Count == 0:
	case what.Last != nil:
		err = r.readLast(ctx, spans, *what.Last)
	default:
		err = r.read(ctx, spans, what.Follow)
	}
	read := r.end()
	if err == nil || errors.Is(err, context.Canceled) {
		fmt.Fprintf(s.Err, "%s: %s of topic %s%s\n", o.Server, count(read, "record"), what.Topic, r.notDecoded())
	}
	return err
}

// span is a part of a partition: the first offset, and the offset after the last record.
type span struct{ first, next int64 }

// spansOf returns what to read of each partition.
func (s *Session) spansOf(ctx context.Context, what Reading) (map[int32]span, error) {
	partitions, err := s.partitionsOf(ctx, what.Topic, what.Partitions)
	if err != nil {
		return nil, err
	}
	from := int64(startOffset)
	if what.Offset != "" {
		if from, err = parseOffset(what.Offset); err != nil {
			return nil, fmt.Errorf("--offset: %w; for the last records, use --last", err)
		}
	}
	starts, err := client.AllOffsets(ctx, patience, what.Topic, partitions, s.startsSince(what.Since))
	if err != nil {
		return nil, err
	}
	ends, err := client.AllOffsets(ctx, patience, what.Topic, partitions, s.admin.ListCommittedOffsets)
	if err != nil {
		return nil, err
	}
	spans := map[int32]span{}
	for _, p := range partitions {
		start, end := starts[p], ends[p]
		if start < 0 || from == endOffset { // all records are older
			start = end
		}
		spans[p] = span{max(start, min(from, end)), end}
	}
	return spans, nil
}

// startsSince returns a function that lists the offsets of the first records since a time, or of
// all records if the time is zero.
func (s *Session) startsSince(since time.Time) func(context.Context, ...string) (kadm.ListedOffsets, error) {
	if since.IsZero() {
		return s.admin.ListStartOffsets
	}
	return func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		return s.admin.ListOffsetsAfterMilli(ctx, since.UnixMilli(), topics...)
	}
}

type reader struct {
	*Session
	what Reading
	*progress
	decoder *decoder // nil if records are printed as they are
	coded   bool     // a value names a schema, and is printed as it is
	seen    *answers
	follow  bool            // go on after the end of the partitions
	left    map[int32]int64 // the partitions that are being read, with their ends
	failures
	text []byte
	take func(*kgo.Record) (full bool, err error) // handles a record

	toTerminal bool // asking the system for each record would take longer than printing it
}

// read reads spans of partitions. With follow, it goes on at their ends.
func (r *reader) read(ctx context.Context, spans map[int32]span, follow bool) error {
	offsets := map[int32]kgo.Offset{}
	r.left = map[int32]int64{}
	r.failures = failures{next: map[int32]int64{}, retried: map[int32]error{}}
	r.follow = follow
	for p, s := range spans {
		if follow || s.first < s.next {
			offsets[p] = kgo.NewOffset().At(s.first)
			r.left[p], r.next[p] = s.next, s.first
		}
	}
	r.kafka.AddConsumePartitions(map[string]map[int32]kgo.Offset{r.what.Topic: offsets})
	err := r.run(ctx)
	return errors.Join(r.fatal, err)
}

// quiet is how long Consume waits for records before it looks whether there are any left.
// Compaction may have removed the last ones of a partition.
const quiet = 3 * time.Second

// silence is how long Consume waits for a broker that does not answer.
var silence = time.Minute

// lookAgain is how often Consume looks for new partitions of a topic that it follows.
var lookAgain = 10 * time.Second

func (r *reader) run(ctx context.Context) error {
	last := time.Now()
	looked := time.Now()
	for len(r.left) > 0 && ctx.Err() == nil && (r.fatal == nil || !r.follow) {
		if r.follow && len(r.what.Partitions) == 0 && time.Since(looked) >= lookAgain {
			r.addPartitions(ctx)
			looked = time.Now()
		}
		limited, cancel := context.WithTimeout(ctx, min(quiet, lookAgain))
		fetches := r.kafka.PollRecords(limited, pollRecords)
		ended := limited.Err() != nil
		cancel()
		hasRecords := r.hasWanted(fetches)
		if hasRecords {
			r.seen.forget()
		} else if !r.follow && ctx.Err() == nil {
			silent, ok := r.silent()
			if ended && !ok && r.hasAll(ctx) {
				break
			}
			if time.Since(last) > silence {
				return r.giveUp(silent)
			}
		}
		full, err := r.takeAll(fetches)
		if closed, failed := r.write(); full || closed || err != nil {
			return errors.Join(err, failed)
		}
		if hasRecords {
			last = time.Now() // after the output, which may have blocked
		}
		if err := r.noteErrors(ctx, fetches); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// hasWanted reports whether there are records of partitions that are still being read.
func (r *reader) hasWanted(fetches kgo.Fetches) (some bool) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		_, reading := r.left[p.Partition]
		some = some || reading && len(p.Records) > 0
	})
	return some
}

// addPartitions begins to read partitions that the topic did not have before. If no broker answers,
// the next call finds them.
func (r *reader) addPartitions(ctx context.Context) {
	topic, err := r.find(ctx, r.what.Topic)
	if err != nil {
		return
	}
	offsets := map[int32]kgo.Offset{}
	for p := range topic.Partitions {
		if _, known := r.left[p]; !known {
			offsets[p], r.left[p] = kgo.NewOffset().AtStart(), 0
		}
	}
	if len(offsets) > 0 {
		r.kafka.AddConsumePartitions(map[string]map[int32]kgo.Offset{r.what.Topic: offsets})
	}
}

// silent returns a partition whose leader has not answered since the last records, so that it may
// have more. ok is false if there is none. The first answer may be that with the last records.
func (r *reader) silent() (partition int32, ok bool) {
	for p := range r.left {
		leader, _, err := r.kafka.PartitionLeader(r.what.Topic, p)
		if err != nil || r.seen.countOf(leader) < 2 {
			return p, true
		}
	}
	return 0, false
}

// hasAll reports whether the cluster itself has all records of the topic. A branch sends empty
// responses while the cluster with its older records does not answer.
func (r *reader) hasAll(ctx context.Context) bool {
	older, ok := r.Client.OlderRecords(ctx, []string{r.what.Topic})[r.what.Topic]
	return !ok || older.Here >= older.Records
}

// answers counts the responses to Fetch requests by broker. It implements kgo.HookBrokerE2E and
// kgo.HookBrokerThrottle.
type answers struct {
	mu sync.Mutex
	n  map[int32]int
}

// OnBrokerE2E is called for each request.
func (a *answers) OnBrokerE2E(b kgo.BrokerMetadata, key int16, x kgo.BrokerE2E) {
	if key != int16(kmsg.Fetch) || x.Err() != nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.n == nil {
		a.n = map[int32]int{}
	}
	a.n[b.NodeID]++
}

// OnBrokerThrottle is called if a broker makes the client wait. Such a broker may have records,
// although its response had none.
func (a *answers) OnBrokerThrottle(b kgo.BrokerMetadata, _ time.Duration, _ bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.n, b.NodeID)
}

func (a *answers) countOf(broker int32) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.n[broker]
}

func (a *answers) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.n)
}

// takeAll handles the records of partitions that are still being read. It reports whether the limit
// of records is reached.
func (r *reader) takeAll(fetches kgo.Fetches) (full bool, err error) {
	for iter := fetches.RecordIter(); !iter.Done(); {
		record := iter.Next()
		end, reading := r.left[record.Partition]
		if !reading {
			continue
		}
		if !r.follow && record.Offset >= end-1 {
			delete(r.left, record.Partition)
			r.kafka.PauseFetchPartitions(map[string][]int32{r.what.Topic: {record.Partition}})
		}
		// Times can be in another order than offsets.
		if record.Attrs.IsControl() || !r.follow && record.Offset >= end || record.Timestamp.Before(r.what.Since) {
			continue
		}
		if full, err = r.take(record); full || err != nil {
			return full, err
		}
	}
	return false, nil
}

// format adds a record to the text that write prints. It reports whether the limit of records is
// reached.
func (r *reader) format(record *kgo.Record) (full bool, err error) {
	var key, value jsonline.Decoded
	if r.decoder == nil && !r.coded {
		_, r.coded = serde.SchemaID(record.Value)
	}
	if r.decoder != nil {
		value = r.decoder.decode(record, record.Value)
		if r.JSON || r.what.Keys {
			key = r.decoder.decode(record, record.Key)
		}
	}
	if r.JSON {
		if r.text, err = jsonline.AppendDecoded(r.text, record, key, value); err != nil {
			return false, err
		}
	} else {
		r.text = appendText(r.text, key.Text(record.Key), value.Text(record.Value), r.what.Keys, r.toTerminal)
	}
	r.add(len(record.Key) + len(record.Value))
	return r.what.Count != nil && r.records == int64(*r.what.Count), nil
}

// notDecoded returns a note with the number of keys and values that could not be decoded. Without a
// decoder, the note names the flag that decodes them.
func (r *reader) notDecoded() string {
	switch {
	case r.decoder == nil && r.coded && r.toTerminal:
		return ". Records have schemas: --decode shows them as JSON"
	case r.decoder == nil || r.decoder.raw == 0:
		return ""
	}
	return ", " + strconv.Itoa(r.decoder.raw) + " keys or values not decoded"
}

// write prints the formatted records. It reports whether the output takes no more of them. That is
// an error, unless its reader has left, as with | head.
func (r *reader) write() (closed bool, err error) {
	if len(r.text) == 0 {
		return false, nil
	}
	_, err = r.Out.Write(r.text)
	r.text = r.text[:0]
	if err == nil || isClosedPipe(err) {
		return err != nil, nil
	}
	return true, fmt.Errorf("cannot write the records, so the output is incomplete: %w", err)
}
