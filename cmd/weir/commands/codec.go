package commands

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"weir/client"
	"weir/internal/weburl"
	"weir/registry/records"
	"weir/registry/remote"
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
}

// PartSchema selects the schema of keys or of values.
type PartSchema struct{ File, Subject, Message string }

// FlagPrefixes begin the names of the flags for Schemas.Parts.
var FlagPrefixes = [2]string{records.Key: "key-"}

var errNoRegistry = fmt.Errorf("%w: add --schema-registry http://registry:8081, or set schema.registry.url in the "+
	"--command-config file", records.ErrNoRegistry)

// newCodec returns a codec with the schemas that are configured. UseSchemas requires some.
func newCodec(topic string, s Schemas, p client.Properties, warnings io.Writer) (c records.Codec, err error) {
	c = records.Codec{Files: map[string]*records.File{}, AnySize: true}
	for part, choice := range s.Parts {
		if choice.File == "" {
			continue
		}
		file, err := records.LoadFile(choice.File, choice.Message, s.ImportDirs)
		if errors.Is(err, records.ErrSeveralMessages) {
			err = fmt.Errorf("%w with --%smessage", err, FlagPrefixes[part])
		}
		if err != nil {
			return c, err
		}
		c.Files[records.Part(part).Subject(topic)] = file
	}
	isOptional := !s.UseSchemas || len(c.Files) > 0
	s.UseSchemas = true
	if c.Registry, err = connectRegistry(s, p, warnings); isOptional && errors.Is(err, errNoRegistry) {
		return c, nil
	}
	return c, err
}

// connectRegistry returns a client of the schema registry, or nil if records have no schemas.
func connectRegistry(s Schemas, p client.Properties, warnings io.Writer) (*records.Registry, error) {
	if !s.UseSchemas {
		return nil, nil
	}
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
