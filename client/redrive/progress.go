package redrive

import (
	"bytes"
	"compress/zlib"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"weir/client"
	"weir/client/fetch"
	"weir/protocol"
)

// groupOf returns a group id. Only earlier releases write to groups with a filter. A change would
// send records twice.
func groupOf(o *Options) string {
	sum := sha256.Sum256([]byte(o.Source + "\n" + o.To + "\n" + o.Where.String()))
	return fmt.Sprintf("%s%.200s-%x", protocol.RedriveGroupPrefix, o.Source, sum[:8])
}

// progress is what a group knows about one partition. Its slices are never changed in place.
type progress struct {
	unsent pending // ends with an endless range
	failed pending // the part of unsent that a run has tried to send
	// imported identifies the legacy progress whose sent records are missing from unsent too.
	imported []digest
	// isCurrent is false if the group may belong to a filter of an earlier release.
	isCurrent bool
}

type digest [8]byte

func (p *progress) handled(offset int64) bool { return !p.unsent.has(offset) }

func (p *progress) ranges() int { return len(p.unsent) + len(p.failed) }

func (p *progress) equal(other *progress) bool {
	return slices.Equal(p.unsent, other.unsent) && slices.Equal(p.failed, other.failed) && slices.Equal(p.imported, other.imported)
}

// after returns the progress with more offsets that are done or have failed.
func (p *progress) after(done, failed pending) *progress {
	unsent := p.unsent.without(done)
	return &progress{unsent, p.failed.with(failed).without(pendingFrom(0).without(unsent)), p.imported, true}
}

// All offsets from a group's committed offset on are unsent. The metadata describes the earlier ones.
// It is the format's version and, in base64, the topic id and:
//
//   - in version 1, which only earlier releases write, the failed ranges, which are also the unsent ones.
//     Since cb38d5a, an empty range follows, to show that the group is not that of a filter.
//   - in version 2, compressed with zlib: the number of imported digests, the digests, the number of
//     unsent ranges, these ranges and the failed ranges.
//
// Ranges are the distances between their bounds, and all numbers are varints. Text that exceeds a
// page ends with continued, and continues in the group of the next page.
const (
	version1  = "1:"
	version2  = "2:"
	pageBytes = 4000 // offset.metadata.max.bytes is 4096 by default
	continued = "+"
)

// Limits of a partition's progress, which each transaction writes completely. A run with a filter may
// use half, so that a run without one, which closes the gaps, can always follow.
const (
	maxPages  = 64
	maxRanges = 1_000_000 // regular patterns compress to almost nothing
	// maxInflated is more than maxRanges can need.
	maxInflated = 32 << 20
)

func groupOfPage(group string, page int) string {
	if page == 0 {
		return group
	}
	return fmt.Sprintf("%s-%d", group, page)
}

// encode returns the offset to commit and its metadata.
func (p *progress) encode(id kadm.TopicID) (offset int64, pages []string) {
	if offset = p.unsent.next(); len(p.failed) > 0 {
		offset = max(offset, p.failed[len(p.failed)-1].To)
	}
	unsent := p.unsent.without(pendingFrom(offset))
	data := binary.AppendUvarint(nil, uint64(len(p.imported)))
	for _, d := range p.imported {
		data = append(data, d[:]...)
	}
	data = appendRanges(appendRanges(binary.AppendUvarint(data, uint64(len(unsent))), unsent), p.failed)
	// Searching for repetitions helps with regular selections, and harms with random ones.
	packed := deflate(data, zlib.HuffmanOnly)
	if other := deflate(data, zlib.BestSpeed); len(other) < len(packed) {
		packed = other
	}
	return offset, paginate(version2, append(id[:], packed...))
}

func appendRanges(data []byte, p pending) []byte {
	at := int64(0)
	for _, r := range p {
		data = binary.AppendUvarint(binary.AppendUvarint(data, uint64(r.From-at)), uint64(r.To-r.From))
		at = r.To
	}
	return data
}

func deflate(data []byte, level int) []byte {
	// The level is valid, and writing to a buffer cannot fail.
	var out bytes.Buffer
	w, _ := zlib.NewWriterLevel(&out, level)
	_, _ = w.Write(data)
	_ = w.Close()
	return out.Bytes()
}

func paginate(version string, data []byte) (pages []string) {
	text := version + base64.RawURLEncoding.EncodeToString(data)
	for ; len(text) > pageBytes; text = text[pageBytes:] {
		pages = append(pages, text[:pageBytes]+continued)
	}
	return append(pages, text)
}

var (
	errMetadata   = errors.New("its list of unsent records is unreadable")
	errOtherTopic = errors.New("it belongs to another topic of the same name")
)

func decodeProgress(id kadm.TopicID, next int64, metadata string) (*progress, error) {
	if !strings.HasPrefix(metadata, version2) {
		all, err := decodePending(id, next, metadata)
		if err != nil {
			return nil, err
		}
		failed := all[:len(all)-1]
		return &progress{unsent: all.with(nil), failed: failed.with(nil),
			isCurrent: slices.Contains(failed, fetch.Range{From: next, To: next})}, nil
	}
	data, err := payload(id, metadata, version2)
	if err != nil {
		return nil, err
	}
	r, err := zlib.NewReader(bytes.NewReader(data))
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(r, maxInflated))
	}
	count, n := binary.Uvarint(data)
	if err != nil || len(data) == maxInflated || n <= 0 || count > uint64((len(data)-n)/len(digest{})) {
		return nil, errMetadata
	}
	p := &progress{isCurrent: true}
	for data = data[n:]; count > 0; count, data = count-1, data[len(digest{}):] {
		p.imported = append(p.imported, digest(data))
	}
	if count, n = binary.Uvarint(data); n <= 0 {
		return nil, errMetadata
	}
	unsent, data, err := cutRanges(data[n:], count, next)
	if err != nil || uint64(len(unsent)) != count {
		return nil, errMetadata
	}
	failed, _, err := cutRanges(data, math.MaxUint64, next)
	if err != nil {
		return nil, err
	}
	p.unsent = unsent.with(pendingFrom(next))
	return p.after(nil, failed), nil
}

// decodePending decodes version 1, and empty metadata, which is the result of resetting the group's offsets.
func decodePending(id kadm.TopicID, next int64, metadata string) (pending, error) {
	if metadata == "" {
		return pendingFrom(next), nil
	}
	data, err := payload(id, metadata, version1)
	if err != nil {
		return nil, err
	}
	p, _, err := cutRanges(data, math.MaxUint64, next)
	return append(p, pendingFrom(next)...), err
}

// payload returns what follows the topic id.
func payload(id kadm.TopicID, metadata, version string) ([]byte, error) {
	text, ok := strings.CutPrefix(metadata, version)
	data, err := base64.RawURLEncoding.DecodeString(text)
	if !ok || err != nil || len(data) < len(id) {
		return nil, errMetadata
	}
	if kadm.TopicID(data) != id {
		return nil, errOtherTopic
	}
	return data[len(id):], nil
}

// cutRanges decodes up to limit ranges, none of which may exceed end.
func cutRanges(data []byte, limit uint64, end int64) (p pending, rest []byte, err error) {
	for at := int64(0); len(data) > 0 && uint64(len(p)) < limit; {
		var bounds [2]int64
		for i := range bounds {
			distance, n := binary.Uvarint(data)
			if n <= 0 || distance > uint64(end-at) {
				return nil, nil, errMetadata
			}
			at, data = at+int64(distance), data[n:]
			bounds[i] = at
		}
		p = append(p, fetch.Range{From: bounds[0], To: bounds[1]})
	}
	return p, data, nil
}

// committed has the offsets of the groups of all pages.
type committed []kadm.OffsetResponses

// Limits of a dry run's wait for another run.
const (
	unstableWait = 2 * time.Second // for an open transaction
	tornAttempts = 50              // to read all pages between two commits
	tornPause    = 50 * time.Millisecond
)

// committedOf returns the offsets of a group. A dry run does not take over from other runs, so one of
// them can have an open transaction, or commit between the requests for two pages.
func (r *run) committedOf(ctx context.Context, group string) (committed, error) {
	if !r.DryRun {
		return fetchCommitted(ctx, r.client, group)
	}
	limit := time.Now().Add(unstableWait)
	mayIgnoreOpen := func() bool {
		if time.Now().Before(limit) {
			return false
		}
		r.note("Another run is in progress or was killed. This dry run counts the records of its open transaction as unsent.")
		return true
	}
	for attempt := 1; ; attempt++ {
		c, err := fetchPages(ctx, r.client, group, mayIgnoreOpen)
		if err != nil || !c.isTorn(r.source) {
			return c, err
		}
		if attempt == tornAttempts {
			r.note("If another run is in progress, the progress may only seem unreadable. Try again after that run.")
			return c, nil
		}
		select {
		case <-time.After(tornPause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// isTorn reports whether the pages of a partition may be from different transactions.
func (c committed) isTorn(t kadm.TopicDetail) bool {
	return len(c) > 1 && slices.ContainsFunc(c[0].Sorted(), func(o kadm.OffsetResponse) bool {
		if !strings.HasSuffix(o.Metadata, continued) {
			return false
		}
		_, err := c.progress(t, o.Partition, math.MaxInt64)
		return errors.Is(err, errMetadata)
	})
}

func fetchCommitted(ctx context.Context, c *client.Client, group string) (committed, error) {
	return fetchPages(ctx, c, group, func() bool { return false })
}

// fetchPages waits for an open transaction until mayIgnoreOpen returns true.
func fetchPages(ctx context.Context, c *client.Client, group string, mayIgnoreOpen func() bool) (all committed, err error) {
	admin := kadm.NewClient(c.Client)
	for {
		var page kadm.OffsetResponses
		err := retry(ctx, func(ctx context.Context) (err error) {
			// Without RequireStable, the offsets of a transaction that has just committed can be missing.
			page, err = admin.FetchOffsets(kadm.RequireStable(ctx), groupOfPage(group, len(all)))
			if errors.Is(errors.Join(err, page.Error()), kerr.UnstableOffsetCommit) && mayIgnoreOpen() {
				page, err = admin.FetchOffsets(ctx, groupOfPage(group, len(all)))
			}
			return errors.Join(err, page.Error())
		})
		if err != nil {
			return nil, fmt.Errorf("cannot read the offsets of group %s: %w", group, denied(err, "Read on group "+group))
		}
		if all = append(all, page); !slices.ContainsFunc(page.Sorted(), func(o kadm.OffsetResponse) bool {
			return strings.HasSuffix(o.Metadata, continued)
		}) {
			return all, nil
		}
	}
}

func noProgress() *progress { return &progress{unsent: pendingFrom(0), isCurrent: true} }

// progress returns the progress in a partition with this end offset.
func (c committed) progress(t kadm.TopicDetail, partition int32, end int64) (*progress, error) {
	first, ok := c[0].Lookup(t.Topic, partition)
	if !ok || first.At < 0 {
		return noProgress(), nil
	}
	metadata := first.Metadata
	for page := 1; strings.HasSuffix(metadata, continued); page++ {
		o, _ := c[page].Lookup(t.Topic, partition)
		if o.Metadata == "" || o.At != first.At {
			return nil, errMetadata
		}
		metadata = strings.TrimSuffix(metadata, continued) + o.Metadata
	}
	p, err := decodeProgress(t.ID, first.At, metadata)
	if err == nil && first.At > end {
		return nil, fmt.Errorf("its offset %d is after the end offset %d", first.At, end)
	}
	return p, err
}
