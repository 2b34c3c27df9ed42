package console

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/where"
	"weir/internal/text/lazyregexp"
	"weir/schema/records"
)

// undecoded has the first reasons why a search could not decode records. It is safe for concurrent use.
type undecoded struct {
	reason atomic.Value // a sentence, or "" if the filter has the reason
	guess  atomic.Value // a warning of records.Codec.OnGuess
	binary atomic.Value // a sentence about data that may have no schema, and was searched as it is stored
}

// judge returns the error of a part that does not match as it is stored. As in filters, data that may be a long has
// none, so that it does not fail a file. isBinary extends that to other data.
func (u *undecoded) judge(part content, isBinary bool) error {
	if part.cause == nil || !part.isLong && !isBinary {
		return part.cause
	}
	if u.binary.Load() == nil {
		u.binary.Store(sentence(part.cause.Error()))
	}
	return nil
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
	key, text := newKeySearch(q.Key), strings.ToLower(q.Text)
	if now, err := parseTime("0s", q.Zone, q.now); err == nil {
		q.conditions.SetNow(now)
	}
	return func(r *kgo.Record) (bool, error) {
		if q.Until != "" && !r.Timestamp.Before(q.until) { // timestamps can be out of order, so no offset ends it
			return false, nil
		}
		if q.Key != "" {
			if matches, err := d.hasKey(ctx, r, key, q.undecoded); !matches {
				return false, err
			}
		}
		if text != "" {
			if matches, err := d.mentions(ctx, r, text, q.undecoded); !matches {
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
	if hint := q.asStoredHint(); hint != "" {
		hints = append(hints, hint)
	}
	return hints
}

// asStoredHint says that the search may have missed data with a schema, or returns "".
func (q *query) asStoredHint() string {
	why, _ := q.undecoded.binary.Load().(string)
	if why == "" && !q.AsStored {
		return ""
	}
	return strings.TrimSpace("Some keys or values were searched only as stored. They may be longs or other binary data, " +
		"or have a schema that could not be applied. " + why)
}

// keySearch is a key that a user has typed.
type keySearch struct {
	text     string
	isJSON   bool // an object or an array, in which white space does not count
	isBinary bool // in hexadecimal, as pages show data without a schema
}

var shownAsBinary = lazyregexp.New(`^[0-9a-f]{2}( [0-9a-f]{2})+$`)

func newKeySearch(text string) keySearch {
	return keySearch{text, isJSON([]byte(text)), shownAsBinary().MatchString(text)}
}

// isWrittenAs reports whether the text of a key is the one that was typed.
func isWrittenAs[T string | []byte](text T, key keySearch) bool {
	return string(text) == key.text || key.isJSON && differsOnlyInSpace(text, key.text) && isJSON([]byte(text))
}

// differsOnlyInSpace compares text with valid JSON, without the white space outside of strings.
func differsOnlyInSpace[T string | []byte](text T, valid string) bool {
	const space = " \t\r\n"
	for i, inString, isEscaped := 0, false, false; ; i, valid = i+1, valid[1:] {
		if !inString {
			for valid = strings.TrimLeft(valid, space); i < len(text) && strings.IndexByte(space, text[i]) >= 0; {
				i++
			}
		}
		if i == len(text) || valid == "" || text[i] != valid[0] {
			return i == len(text) && valid == ""
		}
		inString = inString != (text[i] == '"' && !isEscaped)
		isEscaped = text[i] == '\\' && !isEscaped
	}
}

// hasKey reports whether a record has a key, as it is stored or as it is shown.
func (c *decoder) hasKey(ctx context.Context, r *kgo.Record, key keySearch, u *undecoded) (bool, error) {
	if isWrittenAs(r.Key, key) || isWrittenAs(unescaped(r.Key), key) {
		return true, nil
	}
	if c.asWritten(r, records.Key) {
		return false, nil
	}
	r = &kgo.Record{Topic: r.Topic, Key: r.Key, Headers: r.Headers}
	shown, _ := c.decode(ctx, r, inSearch)
	if shown.Text != key.text && key.text[0] == '"' { // only a record's page quotes a decoded string
		shown, _ = c.decode(ctx, r, alone)
	}
	if isWrittenAs(shown.Text, key) {
		return true, nil
	}
	return false, u.judge(shown, key.isBinary)
}

// unescaped returns JSON as pages show it if it has Unicode escapes, and otherwise "".
func unescaped(data []byte) (text string) {
	if bytes.Contains(data, []byte(`\u`)) && isJSON(data) {
		text, _ = visibleJSON(data, math.MaxInt)
	}
	return text
}

// mentions reports whether a record contains text, in lower case.
func (c *decoder) mentions(ctx context.Context, r *kgo.Record, text string, u *undecoded) (bool, error) {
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
	if where.ContainsString(key.Text, text) || where.ContainsString(value.Text, text) ||
		where.ContainsString(value.Words, text) {
		return true, nil
	}
	// One in 256 binary keys begins like a schema ID, and the text is usually meant for the values.
	return false, cmp.Or(u.judge(value, false), u.judge(key, errors.Is(key.cause, records.ErrNoRegistry)))
}

// fields returns a record for filters and columns. A part that is not wanted or cannot be decoded stays
// as it is stored.
func (c *decoder) fields(ctx context.Context, r *kgo.Record, key, value bool) (where.Record, error) {
	codec := c.codec
	codec.OnGuess = func(string) {} // the record's row has the warning
	return where.DecodeParts(ctx, codec, r, key, value)
}
