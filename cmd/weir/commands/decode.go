package commands

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/jsonline"
	"weir/internal/weburl"
	"weir/registry/remote"
	"weir/registry/serde"
	"weir/rest/schemas"
)

// Schemas says with which schema registry Consume decodes records and Produce encodes them.
type Schemas struct {
	UseSchemas bool // false leaves records as they are

	URLs      string // addresses of one registry, separated by commas
	Otherwise string // addresses if neither URLs nor the client's file has any
	User      string // name:password if the client's file has none
}

// decoder converts keys and values to JSON. It never stops a consumer: what it cannot decode stays
// as it is.
type decoder struct {
	ctx      context.Context
	registry *schemas.Client
	tell     func(problem string)
	failed   map[int32]bool // schemas that the registry lacks, or that have a mistake
	told     map[int32]bool // schemas of which a key or value did not match
	silent   bool           // the registry does not answer
	retryAt  time.Time      // until then, a silent registry is not asked
	raw      int            // keys and values that were not decoded
}

// retryTime is how long a registry that does not answer is not asked again. Each question could
// take seconds.
const retryTime = 10 * time.Second

// newDecoder returns a decoder, or nil if records are not decoded.
func newDecoder(
	ctx context.Context, s Schemas, p client.Properties, warnings io.Writer, tell func(problem string),
) (*decoder, error) {
	registry, err := connectRegistry(s, p, warnings)
	if registry == nil {
		return nil, err
	}
	return &decoder{ctx: ctx, registry: registry, tell: tell, failed: map[int32]bool{},
		told: map[int32]bool{}}, nil
}

// connectRegistry returns a client of the schema registry, or nil if records have no schemas.
func connectRegistry(s Schemas, p client.Properties, warnings io.Writer) (*schemas.Client, error) {
	if !s.UseSchemas {
		return nil, nil
	}
	config := schemas.Config{
		User: cmp.Or(p["schema.registry.basic.auth.user.info"], p["basic.auth.user.info"], s.User),
	}
	for url := range strings.SplitSeq(cmp.Or(s.URLs, p["schema.registry.url"], s.Otherwise), ",") {
		if url = strings.TrimSpace(url); url == "" {
			continue
		}
		if !strings.HasPrefix(url, "http://") && !strings.HasPrefix(url, "https://") {
			return nil, fmt.Errorf("invalid schema registry address %q: use a URL such as http://registry:8081",
				weburl.Redact(url))
		}
		config.URLs = append(config.URLs, url)
	}
	if len(config.URLs) == 0 {
		return nil, errors.New("no schema registry is configured: add --schema-registry http://registry:8081, or set " +
			"schema.registry.url in the --command-config file")
	}
	config.Transport = remote.NewTransportOrWarn(p, "schema.registry.", func(message string, _ ...any) {
		fmt.Fprintln(warnings, "warning:", message)
	})
	const issuer = "bearer.auth.issuer.endpoint.url"
	weburl.WarnIfClearText(warnings, "the OAuth client's credentials", cmp.Or(p["schema.registry."+issuer], p[issuer]))
	for _, url := range config.URLs {
		if config.User != "" || remote.SendsToken(config.Transport) || weburl.Redact(url) != url {
			weburl.WarnIfClearText(warnings, "credentials", url)
		}
	}
	return schemas.New(config), nil
}

// decode returns a key or a value as JSON. Data without the id of a schema, and data that cannot be
// decoded, has none.
func (d *decoder) decode(r *kgo.Record, data []byte) (decoded jsonline.Decoded) {
	id, ok := serde.SchemaID(data)
	if !ok {
		return decoded
	}
	if s := d.find(id); s != nil {
		text, err := s.Decode(data)
		var line bytes.Buffer // a JSON Schema allows line breaks in the data
		if err == nil {
			err = json.Compact(&line, text)
		}
		if err == nil {
			return jsonline.Decoded{JSON: line.Bytes(), Schema: id}
		}
		if !d.told[id] {
			d.told[id] = true
			d.tell(fmt.Sprintf("cannot decode offset %d of partition %d with schema %d: %v", r.Offset, r.Partition,
				id, err))
		}
	}
	d.raw++
	return decoded
}

// find returns a schema, or nil if the registry does not give it. It tells each reason once.
func (d *decoder) find(id int32) *schemas.Schema {
	if d.failed[id] || d.silent && time.Now().Before(d.retryAt) {
		return nil
	}
	s, err := d.registry.Get(d.ctx, id)
	if err == nil {
		d.silent = false
		return s
	}
	if _, ok := errors.AsType[*remote.Unreachable](err); !ok {
		d.failed[id] = true
		d.tell(fmt.Sprintf("cannot decode records with schema %d: %v", id, err))
		return nil
	}
	if !d.silent && d.ctx.Err() == nil {
		d.tell(fmt.Sprintf("cannot decode records: %v", err))
	}
	d.silent = true
	d.retryAt = time.Now().Add(retryTime)
	return nil
}
