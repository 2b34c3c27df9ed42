package services

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/cmd/weir/internal/container"
	"weir/cmd/weir/internal/services/realm"
	"weir/cmd/weir/internal/services/schemas"
	"weir/config/confluent"
	"weir/config/demand"
	"weir/internal/report/audit"
	"weir/security/jaas"
	"weir/security/web"
)

// RegistryVariables begin the environment variables with settings of a schema registry.
const RegistryVariables = "SCHEMA_REGISTRY_"

// RunRegistry runs a schema registry until ctx ends.
func RunRegistry(ctx context.Context, p Process, values confluent.Settings) error {
	settings, err := confluent.ReadRegistry(values)
	if err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(p.Err, nil))
	warnOfIgnored(log, settings)
	users, err := openRegistryUsers(settings, p.Environ, log)
	if err != nil {
		return err
	}
	if err := values.CheckDemands(demand.Registry, users.features(settings), settings.Listeners); err != nil {
		return err
	}
	tokens, err := realm.OpenTokens(settings.OAuth, log)
	if err != nil {
		return err
	}
	defer tokens.Close()
	proxies, err := readProxies(values.List(trustedProxies))
	if err != nil {
		return err
	}
	trail := audit.New(log)
	defer trail.Close()
	gate := func(a web.Authenticator) *web.Gate {
		return web.NewGate(web.GateConfig{Authenticator: a, Service: "registry", Realm: settings.Login.Realm, Audit: trail})
	}
	if users.permissions == nil && hasIdentity(client.Properties(settings.Client)) {
		log.Warn("the cluster authenticates its clients, but every caller of the schema registry may change all schemas: " +
			"set authentication.method and confluent.schema.registry.authorizer.class")
	}
	setup := schemas.Config{
		Settings:    settings,
		Connect:     func() ([]kgo.Opt, error) { return registryClient(settings, p.Environ) },
		Gate:        gate(tokens.Require(users.Authenticator, true)),
		OpenGate:    gate(realm.Authenticator{Names: users.Names}),
		Permissions: users.permissionsOf,
		Proxies:     proxies,
		Audit:       trail,
		Version:     p.Version,
		Log:         log,
	}
	s, err := schemas.Listen(setup)
	if err != nil {
		return explainPort(err, "WEIR_SCHEMA_REGISTRY_LISTENERS")
	}
	defer s.Close()
	if err := s.Open(ctx); err != nil {
		return err
	}
	if err := users.openPermissions(ctx, settings, p.Environ); err != nil {
		return err
	}
	defer users.close()
	for _, url := range s.URLs() {
		fmt.Fprintf(p.Out, "schema registry: %s keeps schemas in topic %s of %s\n", url,
			settings.Topic, settings.Client["bootstrap.servers"])
	}
	if container.IsContainer(p.Environ) {
		container.AnnounceService(p.Out)
	}
	<-ctx.Done()
	return nil
}

// warnOfIgnored logs which settings have no effect.
func warnOfIgnored(log *slog.Logger, r *confluent.Registry) {
	if len(r.Ignored) > 0 {
		log.Warn("Weir's schema registry does not support these configs, and ignores them",
			"settings", strings.Join(r.Ignored, ","))
	}
	if len(r.Needless) > 0 {
		log.Info("Weir's schema registry does not need these configs",
			"settings", strings.Join(r.Needless, ","))
	}
}

// registryClient returns the options of a Kafka client for the settings that begin with kafkastore.
func registryClient(r *confluent.Registry, environ []string) ([]kgo.Opt, error) {
	return client.ServiceOptions(registryClientSettings(r, environ))
}

func registryClientSettings(r *confluent.Registry, environ []string) client.Properties {
	p := client.Properties{"client.id": "schema-registry"}
	p.Merge(client.Properties(r.Client))
	p.Default(client.LoginFile, registryLoginFile(environ))
	return p
}

// registryLoginFile returns the JAAS login configuration file of a registry, or "".
func registryLoginFile(environ []string) string {
	return serviceLoginFile(environ, RegistryVariables+"OPTS")
}

// serviceLoginFile returns the JAAS file in a variable with Java options, or else in KAFKA_OPTS.
func serviceLoginFile(environ []string, variable string) string {
	for _, v := range environ {
		if options, found := strings.CutPrefix(v, variable+"="); found {
			if file := jaas.FileOption(options); file != "" {
				return file
			}
		}
	}
	return jaas.FileOfEnvironment(environ)
}
