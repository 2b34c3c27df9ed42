package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/console/registry"
	"weir/tools/stored"
)

// Settings of Config.Client for the schema registry. Confluent's clients have the same names.
const (
	registryURL  = "schema.registry.url"
	registryUser = "schema.registry.basic.auth.user.info"
)

// newRegistry returns the client for the registry of these settings, nil if they name none.
func newRegistry(config Config) *registry.Registry {
	if config.Registry != nil {
		return registry.New(registry.Config{URLs: []string{"http://localhost"}, Location: "this broker"})
	}
	p := config.Client
	c := registry.Config{User: p[registryUser], Transport: config.schemasTransport}
	for url := range strings.SplitSeq(p[registryURL], ",") {
		if url = strings.TrimSpace(url); url != "" {
			c.URLs = append(c.URLs, url)
		}
	}
	if len(c.URLs) == 0 {
		return nil
	}
	return registry.New(c)
}

// asWritten reports whether data is shown as the producer wrote it.
func asWritten(data []byte) bool {
	_, named := registry.SchemaID(data)
	return !named && isText(data)
}

// decoder converts keys and values between bytes and text.
type decoder struct {
	schemas *registry.Registry // nil if there is none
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
	return c.read(ctx, r.Key, d.key, d.indent), c.read(ctx, r.Value, d.value, d.indent)
}

// read returns data as text, by its schema if it names one.
func (c *decoder) read(ctx context.Context, data []byte, most int, indent bool) content {
	raw := func() content {
		if out := describe(data, most); out.Kind != "JSON" || !indent {
			return out
		}
		return describeJSON(data, most, indent)
	}
	id, ok := registry.SchemaID(data)
	if !ok {
		return raw()
	}
	if c.schemas == nil {
		out := raw()
		if out.Kind != "number" {
			out.Hint = fmt.Sprintf("This looks like data encoded with schema %d from a schema registry. The console "+
				"decodes it if %s is set.", id, registryURL)
		}
		return out
	}
	found, err := c.schemas.Decode(ctx, data)
	if err != nil {
		out := raw()
		if out.Kind != "number" && !errors.Is(err, context.Canceled) {
			out.Problem = sentence(err.Error())
		}
		return out
	}
	var out content
	if text := ""; json.Unmarshal(found.JSON, &text) == nil {
		out.show([]byte(text), most) // easier to read without quotes
	} else {
		out = describeJSON(found.JSON, most, indent)
	}
	out.Kind, out.Size, out.Schema = found.Format, len(data),
		strings.TrimSpace(fmt.Sprintf("%s schema %d", found.Type, found.Schema))
	return out
}

// describeJSON is describe for data that is known to be JSON.
func describeJSON(data []byte, most int, indent bool) content {
	out := content{Kind: "JSON", Size: len(data)}
	if indent && len(data) < wholeLength {
		data = indented(data)
	}
	out.show(data, most)
	return out
}

// show makes c show the beginning of a text that is not what the producer wrote.
func (c *content) show(text []byte, most int) {
	shown := 0
	c.Text, shown = visible(text, most)
	c.Cut = shown < len(text)
}

// sentence writes the text of an error as a sentence.
func sentence(text string) string {
	text = safeText(text)
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}
