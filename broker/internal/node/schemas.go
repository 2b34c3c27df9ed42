package node

import (
	"log/slog"

	"weir/broker/api"
	"weir/config"
	"weir/registry/lookup"
)

// openSchemaRegistry returns a client of the schema registry that knows the schema ids in records,
// or nil if there is none.
func openSchemaRegistry(s *config.Static, own *Config, log *slog.Logger) api.SchemaRegistry {
	c := lookup.Config{
		URLs: s.List("confluent.schema.registry.url"),
		User: s.String("confluent.basic.auth.user.info"),
		Log:  log,
	}
	if len(c.URLs) == 0 {
		c.URLs = own.SchemaRegistry
		c.User, c.Transport = own.SchemaRegistryUser, own.SchemaRegistryTransport
	}
	if len(c.URLs) == 0 {
		c.URLs = s.List("schema.registry.url")
		c.User = s.String("schema.registry.basic.auth.user.info")
	}
	if len(c.URLs) == 0 {
		return nil
	}
	return lookup.New(c)
}
