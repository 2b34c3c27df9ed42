package redrive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/fetch"
	"weir/client/where"
	"weir/internal/report/partitioner"
	"weir/internal/text/doubt"
	"weir/protocol/record"
)

// Options say which records return, and where. Only Source is required.
type Options struct {
	Source string
	To     string // replaces the topic in the records' headers
	Where  *where.Filter
	DryRun bool
	// Again also sends the selected records that earlier runs have sent, or may have sent.
	Again bool
	// AllowMissingPaths prevents ErrMissingPath.
	AllowMissingPaths bool
	// AssumeUnsent states that a partition without progress has never had any, however old it is.
	AssumeUnsent bool
	// StableOnly ends each partition at its first open transaction, without a wait or an error.
	StableOnly bool
	// AllowCopies sends a share group's copy, which lacks the application's headers, if the original is gone.
	AllowCopies bool
	// Partitioner places the keys of records that lack their original partition. With "", the destination's keys choose it.
	Partitioner partitioner.Kind

	// Decode prepares a record for Where, which otherwise gets its bytes. An error fails the record.
	Decode func(context.Context, *kgo.Record) (where.Record, error)
	// Decompressor returns the fetch.Reader.Decompress for one fetch. It can be nil.
	Decompressor func() func(record.Batch) ([]byte, error)
	// Failed gets each record that cannot be returned.
	Failed func(Failure)
	// Progress gets the result so far after each transaction. It must not retain Returned.
	Progress func(Result)

	// These replace the constants in tests.
	sendTime time.Duration
	maxPages int
}

// Errors of Run that the same options cause again.
var (
	// ErrUncertain means that the stored progress cannot tell whether a selected record was sent.
	// Options.Again overrides it.
	ErrUncertain = errors.New("it is unknown which records were sent")
	// ErrMissingPath means that no record has a path of the filter. Options.AllowMissingPaths overrides it.
	ErrMissingPath = errors.New("the filter may be misspelled")
	// ErrMistakenValue means that a value of the filter does not have the type of its field.
	ErrMistakenValue = errors.New("the filter has a mistaken value")
	// ErrProgressFull means that a partition has stopped, because its progress cannot record more.
	ErrProgressFull = errors.New("the progress has reached its size limit")
)

// Failure is a dead letter that was not returned. The next run retries it.
type Failure struct {
	Partition int32
	Offset    int64
	Err       error
}

// Result says what a run has done, or what a dry run would do.
type Result struct {
	Group    string           // has the progress
	Returned map[string]int64 // records, by destination topic
	Filtered int64            // records that do not match Where
	Failed   int64            // records that cannot be returned
	// Earlier runs have handled Earlier offsets. This run has handled Done of its Total offsets.
	Earlier, Done, Total int64
	Notes                []string // warnings, which can quote records
	// Converts says that an earlier release has stored progress for the same filter and destination.
	// Except in a dry run, Run converts it, even if it sends nothing or returns ErrUncertain.
	Converts bool
}

// leaderWait is how long a run waits for a partition's leader before it reads the partition.
const leaderWait = 5 * time.Second

type run struct {
	Options
	client       *client.Client
	source       kadm.TopicDetail
	reader       *fetch.Reader
	producer     *producer // nil in a dry run
	originals    originals
	destinations map[string]*destination
	history      history
	onlyConverts bool         // the run has stopped, and sends nothing
	held         []*partition // by an open transaction
	result       Result
	skipped      []error // partitions that were not completed
}

// Run returns the dead letters up to the current end offsets, except those that a run with any filter
// has sent to the same topic. Failed records are not an error. The result is valid with an error too.
// When ctx ends, Run first completes its transaction.
func Run(ctx context.Context, c *client.Client, o Options) (Result, error) {
	r := &run{Options: o, client: c, destinations: map[string]*destination{},
		originals: originals{options: &o, client: c, topics: map[string]*originalTopic{}},
		history:   history{fetched: map[string]committed{}},
		result:    Result{Group: groupOf(&Options{Source: o.Source, To: o.To}), Returned: map[string]int64{}}}
	err := r.run(ctx)
	for _, hint := range o.Where.Hints() {
		if err == nil || !strings.Contains(err.Error(), hint) {
			r.result.Notes = append(r.result.Notes, hint)
		}
	}
	return r.result, errors.Join(append(r.skipped, err)...)
}

func (r *run) run(ctx context.Context) (err error) {
	if err := r.check(ctx); err != nil {
		return err
	}
	if !r.DryRun {
		if r.producer, err = newProducer(ctx, r.client, groupOf(&Options{Source: r.Source})); err != nil {
			return err
		}
		defer r.producer.kafka.Close()
	}
	partitions, err := r.plan(ctx)
	if err != nil {
		return err
	}
	if !r.Again && !r.AssumeUnsent {
		if err := r.checkExpiry(ctx, partitions); err != nil {
			return err
		}
	}
	if err = r.vet(ctx, partitions); err == nil || errors.Is(err, ErrUncertain) {
		r.result.Converts = slices.ContainsFunc(partitions, func(p *partition) bool { return p.needsImport(ctx) })
	}
	switch {
	case r.result.Converts && r.DryRun:
		r.note("An earlier release has stored progress for this filter. A run converts it, even if it returns no " +
			"records; a dry run does not.")
	case r.result.Converts && err != nil:
		return errors.Join(r.convert(ctx, partitions), err)
	}
	if err != nil {
		return err
	}
	r.Where.ResetOmissions() // of vet
	for i := 0; i < len(partitions) && err == nil; i++ {
		err = partitions[i].redrive(ctx)
	}
	if omitted := r.Where.Omissions(); omitted != "" {
		r.note("%s", omitted)
	}
	for i := 0; i < len(r.held) && err == nil; i++ {
		r.held[i].checkHidden(ctx)
	}
	return err
}

// check finds the errors that would affect all records.
func (r *run) check(ctx context.Context) (err error) {
	if err := r.Where.CheckValues(); err != nil {
		return err
	}
	if r.source, err = findTopic(ctx, r.client, r.Source); err != nil {
		return err
	}
	if r.To != "" {
		if err := r.destination(ctx, r.To).err; err != nil {
			return err
		}
	}
	if err := r.client.CheckGroupRead(ctx, r.result.Group); err != nil {
		return denied(err, "Read on group "+r.result.Group)
	}
	return checkUnmasked(ctx, r.client, &r.Options, r.Source)
}

// plan reads the progress, and then fixes the end offsets.
func (r *run) plan(ctx context.Context) (all []*partition, err error) {
	if !r.Again {
		if err := r.loadHistory(ctx); err != nil {
			return nil, err
		}
	}
	own, err := r.committedOf(ctx, r.result.Group)
	if err != nil {
		return nil, err
	}
	r.history.fetched[r.result.Group] = own
	r.reader = fetch.NewReader(r.client, r.source, fetch.ReadCommitted)
	ids := slices.Sorted(slices.Values(r.source.Partitions.Numbers()))
	bounds := r.reader.Bounds(ctx, ids, time.Time{}, leaderWait)
	if !r.StableOnly {
		r.reader.AwaitStable(ctx, bounds, time.Now().Add(fetch.StableWait))
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	for _, id := range ids {
		b := bounds[id]
		if b.Err != nil {
			r.skip(id, b.Err)
			continue
		}
		stored, err := own.progress(r.source, id, b.End)
		if err != nil {
			return nil, fmt.Errorf("cannot continue with group %s in partition %d of topic %s: %w; reset the group's "+
				"offsets to the first records to send, or delete the group to send all", r.result.Group, id, r.Source, err)
		}
		if stored.failed.countBefore(b.Start) > 0 {
			r.note("Failed records before offset %d of partition %d were deleted before they could be retried.", b.Start, id)
		}
		p := &partition{run: r, id: id, bounds: b, end: b.Stable, routes: map[string]route{},
			stored: stored.after(pending{{To: b.Start}}, nil), todo: pendingFrom(b.Start)}
		if !r.Again {
			p.todo = slices.Clone(p.stored.unsent)
		}
		if b.Stable < b.End && !r.StableOnly {
			r.held = append(r.held, p)
		}
		r.result.Total += p.todo.countBefore(b.Stable)
		r.result.Earlier += b.Stable - b.Start - p.todo.countBefore(b.Stable)
		if b.Start < b.Stable || len(own[0]) > 0 && b.Start > 0 {
			if err := p.findUncertain(ctx); err != nil {
				return nil, err
			}
			all = append(all, p)
		}
	}
	return all, nil
}

func (r *run) note(format string, a ...any) {
	if text := fmt.Sprintf(format, a...); !slices.Contains(r.result.Notes, text) {
		r.result.Notes = append(r.result.Notes, text)
	}
}

func (r *run) skip(partition int32, err error) {
	r.skipped = append(r.skipped, fmt.Errorf("cannot read partition %d of topic %s: %w", partition, r.Source, err))
}

func (o *Options) decompressor() func(record.Batch) ([]byte, error) {
	if o.Decompressor == nil {
		return nil
	}
	return o.Decompressor()
}

func (o *Options) fetch(ctx context.Context, reader *fetch.Reader, partition int32, from, end int64) fetch.Chunk {
	reader.Decompress = o.decompressor()
	return reader.Fetch(ctx, fetch.Span{Partition: partition, Begin: from, From: from, To: end, End: end})
}

// prepare returns the record to send for a dead letter, not yet routed, or nil if it does not match.
func (r *run) prepare(ctx context.Context, dead *kgo.Record, from origin, match func(where.Record) bool) (*kgo.Record, error) {
	if isMasked(dead) {
		return nil, errMasked
	}
	dead, err := from.writer.complete(dead)
	if err != nil {
		return nil, err
	}
	if from.writer != shareGroup && isEncrypted(dead) {
		return nil, errEncrypted
	}
	needsOriginal := from.writer == shareGroup && slices.ContainsFunc(r.Where.Paths(), func(p *where.Path) bool {
		return !strings.HasPrefix(p.String(), "@headers."+sharePrefix)
	})
	if !needsOriginal {
		if ok, err := r.matches(ctx, dead, match); !ok {
			return nil, err
		}
	}
	if from.writer != shareGroup {
		return &kgo.Record{Partition: dead.Partition, Key: dead.Key, Value: dead.Value, Headers: from.writer.strip(dead.Headers)}, nil
	}
	out, isCopy, err := r.originals.restore(ctx, dead, from)
	switch {
	case err != nil:
		return nil, err
	case isMasked(&out):
		return nil, errMasked
	case isEncrypted(&out) && (r.Where.UsesValue() || r.To != "" && r.To != from.topic):
		return nil, errEncrypted
	}
	if needsOriginal {
		whole := *dead
		whole.Key, whole.Value, whole.Headers = out.Key, out.Value, slices.Concat(out.Headers, dead.Headers)
		if ok, err := r.matches(ctx, &whole, match); !ok {
			return nil, err
		}
	}
	if isCopy && !r.AllowCopies {
		return nil, doubt.New("its original no longer exists, and the share group's copy lacks the application's headers",
			doubt.Choice{To: "send the copy", Flag: "--allow-copies"})
	}
	out.Partition = dead.Partition
	return &out, nil
}

func (r *run) matches(ctx context.Context, dead *kgo.Record, match func(where.Record) bool) (ok bool, err error) {
	decoded := where.NewRecord(dead)
	if r.Where != nil && r.Decode != nil {
		if decoded, err = r.Decode(ctx, dead); err != nil {
			return false, fmt.Errorf("cannot apply the filter: %w", err)
		}
	}
	return match(decoded), nil
}
