package commands

import (
	"context"
	"fmt"
	"io"

	"weir/client"
	"weir/client/jsonline"
	"weir/registry/remote"
	"weir/rest/schemas"
)

// newEncoder returns a function that encodes JSON with schemas, or nil if records have none. If a
// line names no schema, it has the latest one of the topic. Topics whose keys have no schema are
// usual, so the keys of such a topic stay as they are.
func newEncoder(
	ctx context.Context, topic string, s Schemas, p client.Properties, warnings io.Writer,
) (jsonline.Encoder, error) {
	registry, err := connectRegistry(s, p, warnings)
	if registry == nil {
		return nil, err
	}
	plainKeys := false
	return func(isKey bool, id int32, text []byte) ([]byte, error) {
		subject := topic + "-value"
		if isKey {
			subject = topic + "-key"
		}
		var found *schemas.Schema
		var err error
		switch {
		case id > 0:
			found, err = registry.Get(ctx, id)
		case !isKey || !plainKeys:
			found, err = registry.GetLatest(ctx, subject)
		}
		if isKey && id == 0 && (plainKeys || remote.IsNotFound(err)) {
			plainKeys = true
			return nil, nil
		}
		if remote.IsNotFound(err) && id == 0 {
			return nil, fmt.Errorf("the schema registry has no schema for topic %s: register a schema for the "+
				"subject %s", topic, subject)
		}
		if err != nil {
			return nil, err
		}
		return found.Encode(text)
	}, nil
}
