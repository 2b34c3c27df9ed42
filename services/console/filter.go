package console

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/where"
	"weir/schema/records"
)

// undecoded has the first reasons why a search could not decode records. It is safe for concurrent use.
type undecoded struct {
	reason atomic.Value // a sentence, or "" if the filter has the reason
	guess  atomic.Value // a warning of records.Codec.OnGuess
}

// why returns why a record could not be decoded, or "" if all could.
func (u *undecoded) why() string {
	why, _ := u.reason.Load().(string)
	return why
}

// filter returns what the records of the query have in common, nil for nothing. It notes errors in q.undecoded.
func (q *query) filter(ctx context.Context, d *decoder) func(*kgo.Record) bool {
	test := q.test(ctx, d)
	if test == nil {
		return nil
	}
	return func(r *kgo.Record) bool {
		matches, err := test(r)
		if err != nil && q.undecoded.why() == "" {
			q.undecoded.reason.Store(sentence(err.Error()))
		}
		return matches
	}
}

// test is filter with the error of each record that cannot be decoded. The result then rests on its stored bytes.
func (q *query) test(ctx context.Context, d *decoder) func(*kgo.Record) (bool, error) {
	q.undecoded = new(undecoded)
	if q.Key == "" && q.Text == "" && q.Until == "" && q.conditions == nil {
		return nil
	}
	d = &decoder{d.codec}
	d.codec.OnGuess = func(warning string) {
		if q.undecoded.guess.Load() == nil {
			q.undecoded.guess.Store(warning)
		}
	}
	text := strings.ToLower(q.Text)
	if now, err := parseTime("0s", q.Zone, q.now); err == nil {
		q.conditions.SetNow(now)
	}
	return func(r *kgo.Record) (bool, error) {
		if q.Until != "" && !r.Timestamp.Before(q.until) { // timestamps can be out of order, so no offset ends it
			return false, nil
		}
		if q.Key != "" {
			if matches, err := d.hasKey(ctx, r, q.Key); !matches {
				return false, err
			}
		}
		if text != "" {
			if matches, err := d.mentions(ctx, r, text); !matches {
				return false, err
			}
		}
		if q.conditions == nil {
			return true, nil
		}
		fields, err := q.conditions.Decode(ctx, d.codec, r)
		return q.conditions.Match(fields), err
	}
}

// setZone makes a filter read times in the browser's time zone.
func setZone(f *where.Filter, zone string) {
	if now, err := parseTime("0s", zone, time.Now()); err == nil {
		f.SetNow(now)
	}
}

// hints returns the reasons why a search may have found less than the user expects.
func (q *query) hints() []string {
	hints := q.conditions.Hints()
	if omitted := q.conditions.Omissions(); omitted != "" {
		hints = append([]string{omitted}, hints...)
		q.undecoded.reason.CompareAndSwap(nil, "") // so that the next part of the search mentions it
	}
	if q.Looked > 0 || q.Found > 0 { // the earlier records may have had the fields
		for i := range hints {
			hints[i] = "In the latest part of the search: " + hints[i]
		}
	}
	if why := q.undecoded.why(); why != "" {
		hints = append(hints, "The fields of some records were not searched, because they cannot be decoded. "+why)
	} else if q.Skipped {
		hints = append(hints, "Earlier in the search, the fields of some records were not searched, because they could not be decoded or compared.")
	}
	return hints
}

// hasKey reports whether a record has a key, as it is stored or as it is shown.
func (c *decoder) hasKey(ctx context.Context, r *kgo.Record, key string) (bool, error) {
	if string(r.Key) == key || unescaped(r.Key) == key {
		return true, nil
	}
	if c.asWritten(r, records.Key) {
		return false, nil
	}
	shown, _ := c.decode(ctx, &kgo.Record{Topic: r.Topic, Key: r.Key, Headers: r.Headers}, inSearch)
	return shown.Text == key, shown.cause
}

// unescaped returns JSON as pages show it if it has Unicode escapes, and otherwise "".
func unescaped(data []byte) (text string) {
	if bytes.Contains(data, []byte(`\u`)) && isJSON(data) {
		text, _ = visibleJSON(data, math.MaxInt)
	}
	return text
}

// mentions reports whether a record contains text, in lower case.
func (c *decoder) mentions(ctx context.Context, r *kgo.Record, text string) (bool, error) {
	if where.Contains(r.Value, text) || where.Contains(r.Key, text) ||
		where.ContainsString(unescaped(r.Value), text) || where.ContainsString(unescaped(r.Key), text) ||
		slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool {
			return where.ContainsString(h.Key, text) || where.Contains(h.Value, text)
		}) {
		return true, nil
	}
	if c.asWritten(r, records.Value) && c.asWritten(r, records.Key) {
		return false, nil
	}
	if c.asWritten(r, records.Key) && !strings.HasPrefix(r.Topic, "__") { // the usual case needs no text for a page
		if found, _ := c.codec.Decode(ctx, r, records.Value); found.JSON != nil {
			return where.Contains(found.JSON, text), nil
		}
	}
	key, value := c.decode(ctx, r, inSearch)
	return where.ContainsString(key.Text, text) || where.ContainsString(value.Text, text) ||
		where.ContainsString(value.Words, text), cmp.Or(value.cause, key.cause)
}

// fields returns a record for filters and columns. A part that is not wanted or cannot be decoded stays
// as it is stored.
func (c *decoder) fields(ctx context.Context, r *kgo.Record, key, value bool) (where.Record, error) {
	codec := c.codec
	codec.OnGuess = func(string) {} // the record's row has the warning
	return where.DecodeParts(ctx, codec, r, key, value)
}
