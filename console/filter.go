package console

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/where"
	"weir/registry/records"
)

// filter returns what the records of the query have in common, nil for nothing.
func (q *query) filter(ctx context.Context, d *decoder) func(*kgo.Record) bool {
	q.undecoded = new(atomic.Value)
	if q.Key == "" && q.Text == "" && q.Until == "" && q.conditions == nil {
		return nil
	}
	text, usesKey, usesValue := strings.ToLower(q.Text), q.conditions.UsesKey(), q.conditions.UsesValue()
	return func(r *kgo.Record) bool {
		if q.Until != "" && !r.Timestamp.Before(q.until) { // timestamps can be out of order, so no offset ends it
			return false
		}
		if q.Key != "" && !d.hasKey(ctx, r, q.Key) || text != "" && !d.mentions(ctx, r, text) {
			return false
		}
		if q.conditions == nil {
			return true
		}
		fields, err := d.fields(ctx, r, usesKey, usesValue)
		if err != nil && q.undecoded.Load() == nil {
			q.undecoded.Store(sentence(err.Error()))
		}
		return q.conditions.Match(fields)
	}
}

// hints returns the reasons why a search may have found less than the user expects.
func (q *query) hints() []string {
	hints := q.conditions.Hints()
	if q.Looked > 0 { // the earlier records may have had the fields
		for i := range hints {
			hints[i] = "In the latest part of the search: " + hints[i]
		}
	}
	if why, ok := q.undecoded.Load().(string); ok {
		hints = append(hints, "The fields of some records were not searched, because they cannot be decoded. "+why)
	}
	return hints
}

// hasKey reports whether a record has a key, as it is stored or as it is shown.
func (c *decoder) hasKey(ctx context.Context, r *kgo.Record, key string) bool {
	if string(r.Key) == key {
		return true
	}
	if c.asWritten(r, records.Key) {
		return false
	}
	shown, _ := c.decode(ctx, &kgo.Record{Topic: r.Topic, Key: r.Key, Headers: r.Headers}, inSearch)
	return shown.Text == key
}

// mentions reports whether a record contains text, in lower case.
func (c *decoder) mentions(ctx context.Context, r *kgo.Record, text string) bool {
	if where.Contains(r.Value, text) || where.Contains(r.Key, text) ||
		slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool {
			return where.ContainsString(h.Key, text) || where.Contains(h.Value, text)
		}) {
		return true
	}
	if c.asWritten(r, records.Value) && c.asWritten(r, records.Key) {
		return false
	}
	if c.asWritten(r, records.Key) && !strings.HasPrefix(r.Topic, "__") { // the usual case needs no text for a page
		if found, _ := c.codec.Decode(ctx, r, records.Value); found.JSON != nil {
			return where.Contains(found.JSON, text)
		}
	}
	key, value := c.decode(ctx, r, inSearch)
	return where.ContainsString(key.Text, text) || where.ContainsString(value.Text, text) ||
		where.ContainsString(value.Words, text)
}

// fields returns a record for filters and columns. A part that is not wanted or cannot be decoded stays
// as it is stored.
func (c *decoder) fields(ctx context.Context, r *kgo.Record, key, value bool) (where.Record, error) {
	out := where.Record{Key: r.Key, Value: r.Value, Headers: r.Headers}
	var keyErr, valueErr error
	if key && c.codec.Has(r, records.Key) {
		out.Key, keyErr = c.asJSON(ctx, r, records.Key)
	}
	if value && c.codec.Has(r, records.Value) {
		out.Value, valueErr = c.asJSON(ctx, r, records.Value)
	}
	return out, cmp.Or(valueErr, keyErr)
}

func (c *decoder) asJSON(ctx context.Context, r *kgo.Record, p records.Part) ([]byte, error) {
	found, err := c.codec.Decode(ctx, r, p)
	if err != nil || found.JSON == nil {
		return p.Of(r), err
	}
	return found.JSON, nil
}
