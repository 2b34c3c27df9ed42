package node

import (
	"log/slog"
	"net/http"

	"weir/broker/internal/request/api"
	"weir/config"
	"weir/schema/lookup"
	"weir/schema/remote"
)

// connectSchemaRegistry gives a server a client of the registry that knows the schema ids in records, if
// there is one.
func connectSchemaRegistry(server *api.Server, s *config.Static, own *Config, log *slog.Logger) {
	prefix := "confluent." // of the configs for TLS and tokens
	c := remote.Config{
		URLs: s.List("confluent.schema.registry.url"),
		User: s.String("confluent.basic.auth.user.info"),
		Log:  log,
	}
	if len(c.URLs) == 0 {
		c.URLs, prefix = own.SchemaRegistry, ""
		c.User, c.Transport = own.SchemaRegistryUser, own.SchemaRegistryTransport
		server.SchemaTopic = own.SchemaRegistryReport.Topic
	}
	if len(c.URLs) == 0 {
		c.URLs, prefix = s.List("schema.registry.url"), "schema.registry."
		c.User = s.String("schema.registry.basic.auth.user.info")
	}
	if len(c.URLs) == 0 {
		return
	}
	if prefix != "" {
		c.Transport = remote.NewTransportOrWarn(s.Below(""), prefix, log.Warn)
	}
	server.Schemas = lookup.New(c)
	if c.Transport == nil { // the control API's short-lived clients share connections
		c.Transport = http.DefaultTransport
	}
	server.SchemaClient = c
}
