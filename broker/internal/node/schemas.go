package node

import (
	"log/slog"

	"weir/broker/api"
	"weir/config"
	"weir/registry/lookup"
	"weir/registry/remote"
)

// openSchemaRegistry returns a client of the schema registry that knows the schema ids in records,
// or nil if there is none.
func openSchemaRegistry(s *config.Static, own *Config, log *slog.Logger) api.SchemaRegistry {
	prefix := "confluent." // of the configs for TLS and tokens
	c := remote.Config{
		URLs: s.List("confluent.schema.registry.url"),
		User: s.String("confluent.basic.auth.user.info"),
		Log:  log,
	}
	if len(c.URLs) == 0 {
		c.URLs, prefix = own.SchemaRegistry, ""
		c.User, c.Transport = own.SchemaRegistryUser, own.SchemaRegistryTransport
	}
	if len(c.URLs) == 0 {
		c.URLs, prefix = s.List("schema.registry.url"), "schema.registry."
		c.User = s.String("schema.registry.basic.auth.user.info")
	}
	if len(c.URLs) == 0 {
		return nil
	}
	if prefix != "" {
		c.Transport = remote.NewTransportOrWarn(s.Below(""), prefix, log.Warn)
	}
	return lookup.New(c)
}
