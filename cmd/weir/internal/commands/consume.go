package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/fetch"
	"weir/client/jsonline"
	"weir/internal/text/quantity"
	"weir/schema/records"
	"weir/schema/serializer"
)

// Reading says which records Consume prints. Each field that is set leaves out more of them.
type Reading struct {
	Topic      string
	Partitions []int32   // nil for all
	Offset     string    // the first offset in each partition, for parseOffset; "" for the start
	Since      time.Time // only records of this time or later
	Until      time.Time // only records before this time
	Where      string    // only records that match this filter
	Last       *int      // only this number of records, the newest; nil for all
	Count      *int      // stop after this number of records; nil for no limit
	Follow     bool      // wait for new records
	Keys       bool      // print keys too
	Schemas

	MoreTopics []string      // are read like Topic
	Unordered  bool          // prints records as they arrive, instead of merging the partitions by time
	Timeout    time.Duration // 0 for none
	Format     string        // a template with FormatPlaceholders, instead of lines
	JSONValues bool          // with Options.JSON, values that are JSON objects or arrays are not strings

	// These accept what would make Consume fail.
	StableOnly        bool // the records behind an open transaction stay hidden, without a wait
	AllowMissingPaths bool // no record has a path of Where
	AllowUndecodable  bool // such keys and values are printed as they are, and meet no condition
}

// Consume prints the records that a topic has now. With Follow, it also prints new records. It
// fails if the output is incomplete or doubtful, after it has printed the rest, or if the Timeout expires before
// the Count.
func Consume(ctx context.Context, o Options, s Streams, what Reading) error {
	r := &reader{what: what, progress: newProgress(s.Err, "read"), toTerminal: Terminal(s.Out)}
	r.topics = slices.Compact(slices.Sorted(slices.Values(append([]string{what.Topic}, what.MoreTopics...))))
	var err error
	if r.template, err = parseTemplate(what.Format); err != nil {
		return fmt.Errorf("--format: %w", err)
	}
	r.printsKeys = o.JSON || what.Keys || r.template.uses('k')
	r.printsValues = r.template == nil || r.template.uses('s')
	if what.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, what.Timeout)
		defer cancel()
	}
	err = r.run(ctx, o, s)
	if what.Timeout == 0 || !errors.Is(err, context.DeadlineExceeded) || ctx.Err() == nil {
		return err
	}
	progress := quantity.Of(r.formatted, "record")
	if what.Count != nil {
		progress = fmt.Sprintf("%d of %s", r.formatted, quantity.Of(*what.Count, "record"))
	}
	text := fmt.Sprintf("--timeout %v has expired after %s, so the output is incomplete", what.Timeout, progress)
	if errors.Is(err, fetch.ErrCaughtUp) || err.Error() == ctx.Err().Error() {
		return errors.New(text)
	}
	return fmt.Errorf("%s: %s", text, strings.TrimSuffix(err.Error(), "\n"+ctx.Err().Error()))
}

func (r *reader) run(ctx context.Context, o Options, s Streams) error {
	c, err := Connect(ctx, o, s, client.RecycleFetches())
	if err != nil {
		return errors.Join(err, ctx.Err())
	}
	defer c.Close()
	r.Session = c
	what, topics := r.what, "topic "+r.what.Topic
	if len(r.topics) > 1 {
		topics = "topics " + strings.Join(r.topics, ", ")
	}
	if r.toTerminal && what.Where == "" && what.Until.IsZero() {
		r.out = nil // the records themselves show the progress
	}
	r.matcher, err = c.newMatcher(ctx, what.Topic, Filter{what.Where, what.Schemas})
	if what.Readable && errors.Is(err, records.ErrNoRegistry) {
		r.noRegistry = err
	} else if err != nil {
		return err
	}
	if err := r.matcher.filter.CheckValues(); err != nil {
		return fmt.Errorf("--where: %w", err)
	}
	for _, part := range [...]records.Part{records.Key, records.Value} {
		if files := r.matcher.codec.Files; files[part.Subject(what.Topic)] != nil {
			for _, name := range r.topics {
				files[part.Subject(name)] = files[part.Subject(what.Topic)]
			}
		}
	}
	r.decoder = decoder{ctx: ctx, codec: r.matcher.codec, schemas: what.UseSchemas, readable: what.Readable,
		needsRegistry: r.noRegistry != nil, namesTopic: len(r.topics) > 1, told: map[string]bool{},
		tell: func(problem string) {
			r.clear()
			fmt.Fprintf(s.Err, "%s: %s\n", c.Server, escapeHidden(problem)) // it can quote the data
		}}
	r.decoder.codec.OnGuess, r.matcher.codec.OnGuess = r.decoder.tellOnce, r.decoder.tellOnce
	ranges, err := r.plan(ctx)
	if ctx.Err() != nil {
		return errors.Join(err, r.unread)
	} else if err != nil {
		return c.Explain(err)
	}
	switch {
	case what.Follow && r.unread != nil:
	case what.Count != nil && *what.Count == 0:
	case what.Last != nil:
		err = r.readLast(ctx, ranges, *what.Last)
	default:
		err = r.read(ctx, ranges, fetch.Stream{Follow: what.Follow, ByTime: !what.Unordered}, r.format)
	}
	if err = errors.Join(r.unread, err); err == nil && (what.Timeout == 0 || r.isCut) {
		err = ctx.Err()
	}
	doubts := r.judge(ctx, err == nil)
	if client.IsDenied(err) {
		name := what.Topic
		if denied := deniedPartition(err); denied != nil {
			name = denied.Topic
		}
		return fmt.Errorf("cannot read topic %s: %w", name, c.lacks("Read on topic "+name))
	}
	if err == nil || errors.Is(err, context.Canceled) {
		notes := ""
		if r.matcher.filter != nil {
			notes = fmt.Sprintf(", %d scanned", r.records)
		}
		if r.aborted > 0 {
			notes += ", " + quantity.Of(r.aborted, "aborted record") + " skipped"
		}
		fmt.Fprintf(s.Err, "%s: %s of %s%s%s\n", c.Server, quantity.Of(r.formatted, "record"), topics, notes,
			r.notDecoded())
	}
	return errors.Join(c.explainOffline(ctx, err), doubts)
}

// deniedPartition returns the first partition in a tree of errors that the user may not read, or nil.
func deniedPartition(err error) *fetch.PartitionError {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		all := joined.Unwrap()
		if i := slices.IndexFunc(all, client.IsDenied); i >= 0 {
			return deniedPartition(all[i])
		}
	}
	p, _ := errors.AsType[*fetch.PartitionError](err)
	return p
}

type reader struct {
	*Session
	*progress
	what       Reading
	topics     []string // sorted
	partitions int      // of all topics
	template   template // nil for lines
	matcher    *matcher
	decoder    decoder
	formatted  int      // records
	hinted     []string // the filter's hints that were printed
	coded      bool     // a value names a schema, and is printed as it is
	text       []byte   // formatted, and not yet written
	enough     bool     // the limit of records is reached, or the output is closed
	isClosed   bool     // the output
	// isBeforeLimit reports whether --last or a satisfied --count would have admitted another record. It is nil
	// without such a limit.
	isBeforeLimit func(*kgo.Record) bool

	printsKeys, printsValues bool
	noRegistry               error // ends the command at the first record that needs a registry

	// What is left out.
	isCut     bool  // the context has ended while a record was being decoded
	unread    error // of the partitions whose offsets are unknown
	skipped   error // what --follow has continued after
	held      []heldPartition
	isPartial bool // the flags exclude offsets
	aborted   int
	untested  int // records that the filter could not decode

	toTerminal bool // asking the system for each record would take longer than printing it
}

// writeSize is how much text is written at a time. It fits the CPU's cache, and smaller writes to a file cost more.
const writeSize = 256 << 10

// lookAgain is how often Consume looks for new partitions of a topic that it follows.
var lookAgain = 10 * time.Second

// read passes the records in ranges to take, and writes what take has formatted. With stream.Follow, it
// continues at their ends.
func (r *reader) read(
	ctx context.Context, ranges []fetch.TopicRanges, stream fetch.Stream, take func(*kgo.Record) error,
) error {
	stream.Timeout = r.silence
	if len(r.what.Partitions) == 0 {
		stream.Discover = lookAgain
	}
	stream.Warn = func(text string) {
		r.clear()
		r.warn("%s", text)
	}
	stream.Skipped = func(err error) {
		stream.Warn(err.Error()) // the command may never end
		r.skipped = cmp.Or(r.skipped, err)
	}
	stream.Refetching = func(cause error) {
		stream.Warn(fmt.Sprintf("these partitions exceed the memory for a merge by time, and a temporary file is not available (%v), "+
			"so the command fetches batches repeatedly; set TMPDIR to a directory on a disk, or add --unordered", cause))
	}
	var failure error
	stream.Take = func(record *kgo.Record) bool {
		if r.selects(ctx, record) {
			failure = errors.Join(take(record), r.writeIfFull())
		}
		return failure == nil && !r.enough
	}
	stream.Pause = func(p fetch.Progress) bool {
		r.aborted += p.Aborted
		failure = errors.Join(failure, r.write())
		if stream.Follow && p.IsCaughtUp && r.records > 0 {
			r.warnHints() // the reader may never end
		}
		return failure == nil && !r.enough
	}
	err := fetch.StreamTopics(ctx, ranges, stream)
	err = errors.Join(err, failure)
	if r.what.Timeout > 0 && r.what.Count == nil && !r.isCut && errors.Is(err, fetch.ErrCaughtUp) {
		return nil // the timeout is the only end that such a read can have
	}
	return err
}

// isInPeriod applies --since and --until. Times can be in another order than offsets, so no offset ends the
// search for earlier ones.
func (what *Reading) isInPeriod(t time.Time) bool {
	return (what.Since.IsZero() || !t.Before(what.Since)) && (what.Until.IsZero() || t.Before(what.Until))
}

// selects reports whether a record has the wanted time and content.
func (r *reader) selects(ctx context.Context, record *kgo.Record) bool {
	r.add(len(record.Key) + len(record.Value))
	if !r.what.isInPeriod(record.Timestamp) {
		return false
	}
	if r.matcher.filter == nil {
		return true
	}
	decoded, err := r.matcher.decode(ctx, record)
	if err != nil && ctx.Err() != nil {
		r.isCut = true
	} else if err != nil {
		r.untested++
		r.decoder.report(record, err)
	}
	return err == nil && r.matcher.filter.Match(decoded)
}

// format adds a record to the text that write prints.
func (r *reader) format(record *kgo.Record) (err error) {
	var key, value records.Decoded
	if r.what.UseSchemas || r.what.Formats != [2]serializer.Format{} {
		raw := r.decoder.raw
		if r.printsValues {
			value = r.decoder.decode(record, records.Value)
		}
		if r.printsKeys {
			key = r.decoder.decode(record, records.Key)
		}
		if r.decoder.lacksRegistry {
			return fmt.Errorf("offset %d of partition %d of topic %s has a schema id: %w", record.Offset, record.Partition,
				record.Topic, r.noRegistry)
		}
		if r.decoder.raw > raw && r.decoder.ctx.Err() != nil {
			r.isCut = true
			return r.decoder.ctx.Err()
		}
	} else if r.toTerminal && !r.coded && !records.MayBeLong(record, records.Value) {
		_, r.coded = records.Find(record, records.Value)
	}
	switch {
	case r.JSON && r.what.JSONValues:
		r.text, err = jsonline.AppendNested(r.text, record, key, value, r.what.Readable)
	case r.JSON:
		r.text, err = jsonline.AppendDecoded(r.text, record, key, value, r.what.Readable)
	case r.template != nil:
		r.text, err = r.template.append(r.text, record, textOf(key, record.Key), textOf(value, record.Value), r.toTerminal)
	default:
		r.text = appendText(r.text, textOf(key, record.Key), textOf(value, record.Value), r.what.Keys, r.toTerminal)
	}
	if err != nil {
		return err
	}
	r.formatted++
	if r.enough = r.what.Count != nil && r.formatted == *r.what.Count; r.enough && r.what.Last == nil {
		last := fetch.Detach(record)
		r.isBeforeLimit = func(other *kgo.Record) bool {
			isSamePartition := other.Topic == last.Topic && other.Partition == last.Partition
			return !isSamePartition && other.Timestamp.Before(last.Timestamp)
		}
	}
	return nil
}

// notDecoded returns a note with the number of keys and values that could not be decoded. Without a
// decoder, the note names the flag that decodes them.
func (r *reader) notDecoded() string {
	switch {
	case r.coded:
		return ". Records have schemas: --readable shows them as JSON"
	case r.decoder.raw == 0:
		return ""
	}
	return ", " + strconv.Itoa(r.decoder.raw) + " keys or values not decoded"
}

func (r *reader) writeIfFull() error {
	if len(r.text) < writeSize {
		return nil
	}
	return r.write()
}

// write prints the formatted records. A reader that has left, as with | head, is not an error.
func (r *reader) write() error {
	if len(r.text) == 0 {
		return nil
	}
	if r.toTerminal {
		r.clear()
	}
	_, err := r.Out.Write(r.text)
	r.text = r.text[:0]
	r.enough, r.isClosed = r.enough || err != nil, r.isClosed || err != nil
	if err == nil || isClosedPipe(err) {
		return nil
	}
	return fmt.Errorf("cannot write the records, so the output is incomplete: %w", err)
}
