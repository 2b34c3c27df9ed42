package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/stored"
	"weir/client/where"
	"weir/schema/records"
	"weir/schema/remote"
	"weir/schema/serializer"
)

// Settings of Config.Client for the schema registry. Confluent's clients have the same names.
const (
	registryURL  = "schema.registry.url"
	registryUser = "schema.registry.basic.auth.user.info"
)

// registryTimeout limits a request to a registry of another process. It is less than patience, so that a page
// can still say which of its servers does not respond.
const registryTimeout = 10 * time.Second

// newRegistry returns the client for the registry of these settings, nil if they name none.
func newRegistry(config Config) *records.Registry {
	if config.Registry != nil {
		return records.New(remote.Config{URLs: []string{"http://localhost"}, Location: "this broker", Log: config.Log})
	}
	p := config.Client
	c := remote.Config{User: p[registryUser], Transport: config.schemasTransport, Log: config.Log, Timeout: registryTimeout}
	for url := range strings.SplitSeq(p[registryURL], ",") {
		if url = strings.TrimSpace(url); url != "" {
			c.URLs = append(c.URLs, url)
		}
	}
	if len(c.URLs) == 0 {
		return nil
	}
	return records.New(c)
}

// decoder converts keys and values between bytes and text.
type decoder struct{ codec records.Codec }

// asWritten reports whether a key or a value is shown as the producer wrote it.
func (c *decoder) asWritten(r *kgo.Record, p records.Part) bool {
	return !c.codec.Has(r, p) && where.IsText(p.Of(r))
}

// detail says how much of a record is decoded.
type detail struct {
	key, value int  // bytes of text, about
	indent     bool // JSON gets line breaks
}

var (
	inTable  = detail{120, 400, false}
	inSearch = detail{1 << 20, 1 << 20, false}
	alone    = detail{wholeLength, wholeLength, true}
)

// decode returns the key and the value of a record as text.
func (c *decoder) decode(ctx context.Context, r *kgo.Record, d detail) (key, value content) {
	if strings.HasPrefix(r.Topic, "__") {
		if kind, k, v, ok := stored.Decode(r.Topic, r.Key, r.Value); ok {
			key, value = describeJSON([]byte(k), d.key, d.indent), describeJSON([]byte(v), d.value, d.indent)
			key.Kind = kind
			value.Words = words(kind, k, v)
			if r.Value == nil {
				value.Kind = "null"
				value.Text = "null"
			}
			key.Size = len(r.Key)
			value.Size = len(r.Value)
			return key, value
		}
	}
	return c.read(ctx, r, records.Key, d.key, d.indent), c.read(ctx, r, records.Value, d.value, d.indent)
}

// view decodes a part for display. guess is a warning of records.Codec.OnGuess, or "".
func (c *decoder) view(ctx context.Context, r *kgo.Record, p records.Part) (records.Decoded, string, error) {
	if !c.codec.Has(r, p) { // the usual case allocates nothing
		return records.Decoded{}, "", nil
	}
	codec, guess := c.codec, ""
	codec.OnGuess = func(warning string) { guess = warning }
	found, err := codec.Decode(ctx, r, p)
	return found, guess, err
}

// read returns a key or a value as text, by its schema if it has one.
func (c *decoder) read(ctx context.Context, r *kgo.Record, p records.Part, most int, indent bool) (out content) {
	data := p.Of(r)
	found, guess, err := c.view(ctx, r, p)
	if err == nil && found.JSON != nil {
		if text, ok := unquoted(found.JSON); ok && (!indent || isBareString(text)) {
			out.show([]byte(text), most) // easier to read without quotes
		} else {
			out = describeJSON(found.JSON, most, indent)
		}
		out.Kind, out.Size, out.Schema, out.Guess = found.Format, len(data), nameSchema(found), guess
		return out
	}
	if out = describe(data, most); out.Kind == "JSON" && indent {
		out = describeJSON(data, most, indent)
	}
	if out.Kind == "number" && indent && isLikelyDouble(data) {
		text, _ := serializer.Double.Append(nil, data)
		out.Hint = fmt.Sprintf("As a double, this is %s. Filters and columns read it so with @%s.double.", text, p)
	}
	switch {
	case err == nil, records.MayBeLong(r, p), errors.Is(err, context.Canceled):
	case errors.Is(err, records.ErrNoRegistry):
		ref, _ := records.Find(r, p)
		out.Hint = fmt.Sprintf("This looks like data encoded with %s from a schema registry. The console "+
			"decodes it if %s is set.", ref, registryURL)
	default:
		out.Problem = sentence(err.Error())
	}
	if !errors.Is(err, context.Canceled) {
		out.cause, out.isLong = err, c.codec.IsLong(r, p, err)
	}
	return out
}

// isLikelyDouble reports whether data, as a double, has a magnitude between about 1e-9 and 1e19.
func isLikelyDouble(data []byte) bool {
	return len(data) == 8 && data[0]&0x7f >= 0x3e && data[0]&0x7f <= 0x43
}

// unquoted returns the text of a JSON string.
func unquoted(data []byte) (text string, ok bool) {
	if len(data) == 0 || data[0] != '"' {
		return "", false
	}
	var decoded string
	err := json.Unmarshal(data, &decoded)
	return decoded, err == nil
}

// isBareString reports whether a string cannot be mistaken for JSON without its quotation marks. Pages
// show such strings without them, so forms accept them too.
func isBareString(text string) bool {
	text = strings.TrimSpace(text)
	return text != "" && !strings.ContainsAny(text[:1], `{["`) && !json.Valid([]byte(text))
}

func nameSchema(d records.Decoded) string {
	name := d.Ref.String()
	if d.In == records.InFile {
		name = "from " + name
	}
	return strings.TrimSpace(d.Type + " " + name)
}

// describeJSON is describe for data that is known to be JSON.
func describeJSON(data []byte, most int, indent bool) content {
	out := content{Kind: "JSON", Size: len(data)}
	if indent && len(data) < wholeLength {
		data = indented(data)
	}
	shown := 0
	out.Text, shown = visibleJSON(data, most)
	out.Cut = shown < len(data)
	out.JSON, out.Exact = true, !out.Cut && utf8.Valid(data)
	return out
}

// show makes c show the beginning of a text that is not what the producer wrote.
func (c *content) show(text []byte, most int) {
	shown := 0
	c.Text, shown = visible(text, most)
	c.Cut, c.Exact = shown < len(text), c.Text == string(text)
}

// sentence writes the text of an error as a sentence.
func sentence(text string) string {
	text = safeText(text)
	if !strings.HasSuffix(text, "?") {
		text = strings.TrimSuffix(text, ".") + "."
	}
	_, n := utf8.DecodeRuneInString(text)
	return strings.ToUpper(text[:n]) + text[n:]
}
