package confluent

import (
	"cmp"
	"slices"
	"strings"

	"weir/internal/text/spelling"
)

// effects lists the settings of a program that Weir acts on, and those that it does not need. A
// name that ends in a dot stands for all settings that begin with it.
type effects struct{ used, needless []string }

var registryEffects = effects{
	used: []string{
		"listeners", "port", "host.name", "host.port",
		"schema.registry.group.id", "leader.eligibility", "master.eligibility",
		"inter.instance.protocol", "schema.registry.inter.instance.protocol",
		"inter.instance.headers.whitelist",
		"schema.compatibility.level", "avro.compatibility.level", "mode.mutability", "dek.registry.topic",
		"authentication.method", "authentication.realm", "authentication.roles",
		"http.trusted.proxies", "http.hosts", "metadata.encoder.secret",
		"authentication.skip.paths", "access.control.allow.origin", "access.control.allow.methods",
		"ssl.", "listener.name.https.ssl.", "kafkastore.",
		"confluent.schema.registry.authorizer.class", "confluent.topic.acl.super.users", "super.users",
		"confluent.schema.registry.auth.ssl.principal.mapping.rules", "allow.everyone.if.no.acl.found",
		"auth.ssl.principal.mapping.rules",
	},
	needless: []string{
		// Weir has no JMX, no thread pools and no caches of this kind.
		"debug", "metrics.", "metric.reporters", "confluent.", "request.logger.name",
		"percentile.max.latency.ms", "thread.pool.", "request.queue.", "idle.timeout.ms",
		"request.timeout.ms", "request.timeout.interrupt.enable", "shutdown.graceful.ms",
		"response.mediatype.", "compression.enable", "schema.cache.", "schema.providers",
		"http2.enabled",
		"kafkagroup.", "leader.connect.timeout.ms", "leader.read.timeout.ms",
		"leader.election.delay", "leader.election.sticky",
		"kafkastore.timeout.ms", "kafkastore.write.max.retries", "kafkastore.init.wait.for.reader",
		"kafkastore.checkpoint.", "kafkastore.update.handlers", "kafkastore.group.id",
		"kafkastore.sasl.kerberos.", "kafkastore.ssl.provider", "kafkastore.ssl.keymanager.algorithm",
		"kafkastore.ssl.trustmanager.algorithm", "ssl.provider", "ssl.keymanager.algorithm",
		"ssl.trustmanager.algorithm", "ssl.keystore.reload", "ssl.keystore.watch.location",
		"enable.store.health.check",
		"url", "basic.auth.user.info", // of clients: other programs read the same variables
	},
}

// unsupported are settings that match an entry of used, but that Weir does not act on.
var unsupported = []string{"kafkastore.connection.url", "kafkastore.topic.skip.validation", "ssl.spire."}

// ignored returns the settings that have no effect, and those that Weir does not need, sorted.
func (e effects) ignored(s Settings) (without, needless []string) {
	for name, value := range s {
		switch {
		case value == "":
		case matches(unsupported, name):
			without = append(without, name)
		case slices.Contains(e.used, name):
		case value == "io.confluent.dekregistry.DekRegistryResourceExtension": // its routes are built in
			needless = append(needless, name)
		case matches(e.needless, name):
			needless = append(needless, name)
		case !matches(e.used, name):
			without = append(without, name)
		}
	}
	slices.Sort(without)
	slices.Sort(needless)
	return without, needless
}

func matches(names []string, name string) bool {
	return slices.ContainsFunc(names, func(entry string) bool {
		return entry == name || strings.HasSuffix(entry, ".") && strings.HasPrefix(name, entry)
	})
}

// SimilarRegistryConfig returns the config of the schema registry that a name is a misspelling of, or "".
func SimilarRegistryConfig(name string) string {
	return cmp.Or(spelling.Similar(name, registryEffects.used), spelling.Similar("schema."+name, registryEffects.used))
}
