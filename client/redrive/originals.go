package redrive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/fetch"
)

const (
	// clockSkew is how far a record's timestamp may be after its dead letter's. The headers have no
	// topic id, so only a later timestamp reveals that the topic was recreated.
	clockSkew = time.Second
	// maxChunks limits the fetched chunks of original partitions in memory.
	maxChunks = 4
)

var errGone = errors.New("it no longer exists")

// originals reads the records that share groups' dead letters refer to.
type originals struct {
	options *Options
	client  *client.Client
	topics  map[string]*originalTopic
	chunks  []originalChunk
}

type originalTopic struct {
	reader *fetch.Reader
	bounds map[int32]fetch.Bounds
	err    error
}

type originalChunk struct {
	fetch.Chunk
	topic string
	from  int64
}

// restore returns the key, value and headers of a share group's dead letter. The letter never has
// the application's headers, so its copy of the key and value serves only if the original is gone.
func (o *originals) restore(ctx context.Context, letter *kgo.Record, from origin) (r kgo.Record, isCopy bool, err error) {
	if from.partition < 0 || from.offset < 0 {
		return r, false, errors.New("its headers lack the original partition or offset")
	}
	hasCopy := letter.Key != nil || letter.Value != nil
	found, err := o.read(ctx, from)
	switch {
	case err != nil:
	case hasCopy && !(bytes.Equal(found.Key, letter.Key) && bytes.Equal(found.Value, letter.Value)):
		err = errGone
	case !hasCopy && found.Timestamp.After(letter.Timestamp.Add(clockSkew)):
		err = errors.New("the record there is newer than the dead letter, so the topic may have been recreated")
	case found.State != fetch.Committed:
		err = fmt.Errorf("its transaction is %s", found.State)
	default: // cloned, so that a transaction does not retain a chunk for each record
		r.Key, r.Value = bytes.Clone(found.Key), bytes.Clone(found.Value)
		for _, h := range found.Headers {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)})
		}
		return r, false, nil
	}
	if hasCopy && (errors.Is(err, errGone) || errors.Is(err, errNoTopic)) {
		return kgo.Record{Key: letter.Key, Value: letter.Value, Headers: shareGroup.strip(letter.Headers)}, true, nil
	}
	return r, false, fmt.Errorf("cannot use the original at offset %d of %.250s-%d: %w", from.offset, from.topic,
		from.partition, denied(err, "Read on topic "+from.topic))
}

func (o *originals) read(ctx context.Context, at origin) (fetch.Record, error) {
	t := o.topic(ctx, at.topic)
	b := t.bounds[at.partition]
	if err := cmp.Or(t.err, b.Err); err != nil || at.offset < b.Start || at.offset >= b.End {
		return fetch.Record{}, cmp.Or(err, errGone)
	}
	i := slices.IndexFunc(o.chunks, func(c originalChunk) bool {
		return c.topic == at.topic && c.Partition == at.partition && c.from <= at.offset && at.offset < c.Next
	})
	if i < 0 {
		c := o.options.fetch(ctx, t.reader, at.partition, at.offset, b.End)
		if errors.As(c.Err, new(*fetch.UnreachableError)) || client.IsDenied(c.Err) {
			t.bounds[at.partition] = fetch.Bounds{Err: c.Err} // each further record would fail as slowly
		}
		if c.Err != nil {
			return fetch.Record{}, c.Err
		}
		o.chunks, i = slices.Insert(o.chunks[:min(len(o.chunks), maxChunks-1)], 0, originalChunk{c, at.topic, at.offset}), 0
	}
	records := o.chunks[i].Records
	i, ok := slices.BinarySearchFunc(records, at.offset, func(r fetch.Record, n int64) int { return cmp.Compare(r.Offset, n) })
	if !ok {
		return fetch.Record{}, errGone
	}
	return records[i], nil
}

func (o *originals) topic(ctx context.Context, name string) *originalTopic {
	if t := o.topics[name]; t != nil {
		return t
	}
	if len(o.topics) == maxTopics {
		clear(o.topics)
	}
	detail, err := findTopic(ctx, o.client, name)
	if err == nil {
		err = checkUnmasked(ctx, o.client, o.options, name)
	}
	reader := fetch.NewReader(o.client, detail, fetch.ReadMarked)
	o.topics[name] = &originalTopic{reader, reader.Bounds(ctx, detail.Partitions.Numbers(), time.Time{}, leaderWait), err}
	return o.topics[name]
}
