package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"weir/client"
	"weir/internal/text/weburl"
	"weir/schema/records"
	"weir/schema/remote"
	"weir/schema/serializer"
	"weir/security/connect"
)

// Schemas says with which schemas Consume decodes records and Produce encodes them.
type Schemas struct {
	UseSchemas bool // false leaves records as they are
	Readable   bool // JSON has the readable form

	URLs      string // addresses of one registry, separated by commas
	Otherwise string // addresses if neither URLs nor the client's file has any
	User      string // name:password if the client's file has none

	Parts      [2]PartSchema // by records.Part
	ImportDirs []string

	Formats [2]serializer.Format // by records.Part; they apply without UseSchemas too
}

// PartSchema selects the schema of keys or of values.
type PartSchema struct{ File, Subject, Message string }

// FlagPrefixes begin the names of the flags for Schemas.Parts.
var FlagPrefixes = [2]string{records.Key: "key-"}

const (
	nameRegistry  = "add --schema-registry URL, or set schema.registry.url in the --command-config file"
	serveRegistry = "start the broker with --with-registry"
)

var errNoRegistry = fmt.Errorf("%w: %s, or %s", records.ErrNoRegistry, nameRegistry, serveRegistry)

// newCodec returns a codec with the schemas that are configured, or else with the registry of the cluster.
// UseSchemas requires some.
func (s *Session) newCodec(ctx context.Context, topic string, from Schemas) (c records.Codec, err error) {
	c = records.Codec{Files: map[string]*records.File{}, Formats: from.Formats, AnySize: true}
	for part, choice := range from.Parts {
		if choice.File == "" {
			continue
		}
		file, err := records.LoadFile(choice.File, choice.Message, from.ImportDirs)
		if errors.Is(err, records.ErrSeveralMessages) {
			err = fmt.Errorf("%w with --%smessage", err, FlagPrefixes[part])
		}
		if err != nil {
			return c, err
		}
		c.Files[records.Part(part).Subject(topic)] = file
	}
	c.Registry, err = connectRegistry(from, s.settings, s.Err)
	if !errors.Is(err, errNoRegistry) {
		return c, err
	}
	// Beside schema files, a discovered registry would convert the parts that have no file.
	if len(c.Files) > 0 && from.Parts[records.Key].Subject+from.Parts[records.Value].Subject == "" {
		return c, nil
	}
	if c.Registry, err = s.discoverRegistry(ctx); !from.UseSchemas {
		return c, ctx.Err()
	}
	return c, err
}

// discoverRegistry returns a client of the registry that a broker serves.
func (s *Session) discoverRegistry(ctx context.Context) (*records.Registry, error) {
	if key := connect.Properties(s.settings).FindPrefixed("schema.registry.url"); key != "" {
		return nil, fmt.Errorf("%w, because %q in %s is no config of Kafka's clients: %s", records.ErrNoRegistry, key, s.Config, nameRegistry)
	}
	configs, err := s.FindRegistry(ctx, s.settings)
	switch {
	case err == nil:
		return connectRegistry(Schemas{}, configs, s.Err)
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, client.ErrNoRegistryReported):
		return nil, errNoRegistry
	}
	return nil, fmt.Errorf("%w, and %s\nTo use a registry, %s", records.ErrNoRegistry, escapeHidden(err.Error()), nameRegistry)
}

// schemaLookupTime is how long topicSchemas may delay a command.
var schemaLookupTime = time.Second

// topicSchemas reports which parts of a topic's records have a subject, in the configured registry or
// else in that of a broker. It is for warnings: whatever it cannot find out quickly is false. It causes no
// denial, and does not make a broker's unused registry create its topic.
func (s *Session) topicSchemas(ctx context.Context, topic string, from Schemas) (has [2]bool) {
	ctx, cancel := context.WithTimeout(ctx, schemaLookupTime)
	defer cancel()
	registry, err := connectRegistry(from, s.settings, s.Err)
	if errors.Is(err, errNoRegistry) {
		reported, _, failure := s.ReportedRegistry(ctx) // asking all brokers would slow down every producer
		if failure != nil || reported.IsUnused {
			return has
		}
		var configs client.Properties
		if configs, err = reported.Verify(ctx, s.settings); err == nil {
			registry, err = connectRegistry(Schemas{}, configs, s.Err)
		}
	}
	if err != nil {
		return has
	}
	defer registry.CloseIdleConnections()
	has, _ = registry.SubjectsOf(ctx, topic)
	return has
}

// connectRegistry returns a client of the configured schema registry, or errNoRegistry.
func connectRegistry(s Schemas, p client.Properties, warnings io.Writer) (*records.Registry, error) {
	config := remote.Config{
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
		return nil, errNoRegistry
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
	return records.NewForCommand(config), nil
}
