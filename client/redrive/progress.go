package redrive

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
)

// groupOf returns the group id and transactional id. A change would send records twice.
func groupOf(o *Options) string {
	sum := sha256.Sum256([]byte(o.Source + "\n" + o.To + "\n" + o.Where.String()))
	return fmt.Sprintf("weir-redrive-%.200s-%x", o.Source, sum[:8])
}

// pending lists the offsets of a partition that are still to be returned, in ascending order. The
// last range is endless, and starts at the committed offset.
type pending []client.Range

func pendingFrom(offset int64) pending { return pending{{From: offset, To: math.MaxInt64}} }

func (p pending) next() int64 { return p[len(p)-1].From }

// skipTo removes the offsets before one.
func (p *pending) skipTo(offset int64) {
	for (*p)[0].To <= offset {
		*p = (*p)[1:]
	}
	(*p)[0].From = max((*p)[0].From, offset)
}

// countBefore returns the number of pending offsets before end.
func (p pending) countBefore(end int64) (n int64) {
	for _, r := range p {
		n += max(0, min(r.To, end)-r.From)
	}
	return n
}

// An offset's metadata is the format's version and, in base64, the topic id and the distances
// between the bounds of the failed ranges as varints. Text that exceeds a page ends with continued,
// and continues in the group of the next page.
const (
	version   = "1:"
	pageBytes = 4000 // offset.metadata.max.bytes is 4096 by default
	continued = "+"
)

func groupOfPage(group string, page int) string {
	if page == 0 {
		return group
	}
	return fmt.Sprintf("%s-%d", group, page)
}

func (p pending) encode(id kadm.TopicID) (pages []string) {
	data, at := id[:], int64(0)
	for _, r := range p[:len(p)-1] {
		data = binary.AppendUvarint(binary.AppendUvarint(data, uint64(r.From-at)), uint64(r.To-r.From))
		at = r.To
	}
	text := version + base64.RawURLEncoding.EncodeToString(data)
	for ; len(text) > pageBytes; text = text[pageBytes:] {
		pages = append(pages, text[:pageBytes]+continued)
	}
	return append(pages, text)
}

var errMetadata = errors.New("its list of failed records is unreadable")

// decodePending accepts empty metadata, which is the result of resetting the group's offsets.
func decodePending(id kadm.TopicID, next int64, metadata string) (pending, error) {
	if metadata == "" {
		return pendingFrom(next), nil
	}
	text, ok := strings.CutPrefix(metadata, version)
	data, err := base64.RawURLEncoding.DecodeString(text)
	if !ok || err != nil || len(data) < len(id) {
		return nil, errMetadata
	}
	if kadm.TopicID(data) != id {
		return nil, errors.New("it belongs to another topic of the same name")
	}
	var p pending
	at := int64(0)
	for data = data[len(id):]; len(data) > 0; {
		var bounds [2]int64
		for i := range bounds {
			distance, n := binary.Uvarint(data)
			if n <= 0 || distance > uint64(next-at) {
				return nil, errMetadata
			}
			at, data = at+int64(distance), data[n:]
			bounds[i] = at
		}
		p = append(p, client.Range{From: bounds[0], To: bounds[1]})
	}
	return append(p, pendingFrom(next)...), nil
}

// committed has the offsets of the groups of all pages.
type committed []kadm.OffsetResponses

func fetchCommitted(ctx context.Context, c *client.Client, group string) (all committed, err error) {
	for {
		var page kadm.OffsetResponses
		err := retry(ctx, func(ctx context.Context) (err error) {
			// Without RequireStable, the offsets of a transaction that has just committed can be missing.
			page, err = kadm.NewClient(c.Client).FetchOffsets(kadm.RequireStable(ctx), groupOfPage(group, len(all)))
			return errors.Join(err, page.Error())
		})
		if all = append(all, page); err != nil || !slices.ContainsFunc(page.Sorted(), func(o kadm.OffsetResponse) bool {
			return strings.HasSuffix(o.Metadata, continued)
		}) {
			return all, err
		}
	}
}

// pending returns what remains to be done in a partition with this end offset.
func (c committed) pending(t kadm.TopicDetail, partition int32, end int64) (pending, error) {
	first, ok := c[0].Lookup(t.Topic, partition)
	if !ok || first.At < 0 {
		return pendingFrom(0), nil
	}
	if first.At > end {
		return nil, fmt.Errorf("its offset %d is after the end offset %d", first.At, end)
	}
	metadata := first.Metadata
	for page := 1; strings.HasSuffix(metadata, continued); page++ {
		o, _ := c[page].Lookup(t.Topic, partition)
		if o.Metadata == "" || o.At != first.At {
			return nil, errMetadata
		}
		metadata = strings.TrimSuffix(metadata, continued) + o.Metadata
	}
	return decodePending(t.ID, first.At, metadata)
}
