package config

import (
	"strings"

	"weir/internal/text/spelling"
)

// foreignPrefixes are prefixes of keys that Weir can ignore: they belong to ZooKeeper, the JVM,
// Confluent's additions, or other programs in the same compose file.
var foreignPrefixes = [...]string{
	"zookeeper.", "confluent.", "rest.", "jmx.", "heap.", "log4j.", "tools.log4j.",
	"password.encoder.", "ksql.", "connect.",
	"gc.log.", "jvm.", "opts", "rsm.config.", "rlmm.config.", "kraft.", "java.",
}

// foreignKeys are more keys that Weir can ignore. Most are settings of older Kafka versions.
var foreignKeys = [...]string{
	"advertised.host.name", "advertised.port", "broker.id.generation.enable",
	"control.plane.listener.name",
	"controller.quorum.fetch.snapshot.max.bytes.enable", "host.name",
	"inter.broker.protocol.version", "log.message.downconversion.enable",
	"log.message.format.version", "log.message.timestamp.difference.max.ms",
	"max.incremental.fetch.session.cache.size",
	"offsets.commit.required.acks", "port", "replica.high.watermark.checkpoint.interval",
	"reserved.broker.max.id",
	"controlled.shutdown.max.retries", "controlled.shutdown.retry.backoff.ms", "delegation.token.master.key",
	"eligible.leader.replicas.enable", "group.coordinator.new.enable", "group.share.enable", "group.share.max.groups",
	"internal.metadata.max.fetch.size.in.bytes", "leader.imbalance.per.broker.percentage", "metadata.log.segment.min.bytes",
	"auto.include.jmx.reporter", "metric.reporter.class", "create.topics",
	"ssl.keystore.filename", "ssl.keystore.credentials", "ssl.key.credentials",
	"ssl.truststore.filename", "ssl.truststore.credentials",
}

// registryPrefix begins the settings of the broker's schema registry. The registry checks them when
// it starts.
const registryPrefix = "schema.registry."

// isRegistryClientConfig reports whether a key configures TLS or tokens for a registry at another
// address. Its client checks the key when it starts.
func (s *Static) isRegistryClientConfig(key string) bool {
	below := func(prefix string) bool {
		return strings.HasPrefix(key, prefix+"ssl.") || strings.HasPrefix(key, prefix+"bearer.auth.")
	}
	return below("confluent.") && s.IsSet("confluent.schema.registry.url") ||
		below(registryPrefix) && (s.IsSet("schema.registry.url") || s.IsSet("rest.schema.registry.url"))
}

func isForeign(key string) bool {
	for _, prefix := range foreignPrefixes {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	for _, k := range foreignKeys {
		if key == k {
			return true
		}
	}
	return false
}

// isMisspelledREST tells a mistake from the configs of Confluent's REST proxy, which Weir ignores.
func isMisspelledREST(key string) bool {
	name, isREST := strings.CutPrefix(key, "rest.")
	if strings.HasPrefix(name, "oauthbearer.") {
		return isREST && Lookup(BrokerScope, "sasl."+name) == nil
	}
	return isREST && !isRESTSecurity(key) && spelling.DistanceWithSwaps(key, Nearest(BrokerScope, key), 3) <= 2
}

// isPluginSetting reports whether a key belongs to the store of tiered storage, which checks it
// when the broker starts.
func (s *Static) isPluginSetting(key string) bool {
	return s.Bool("remote.log.storage.system.enable") &&
		strings.HasPrefix(key, s.String("remote.log.storage.manager.impl.prefix"))
}

func unknownKey(e entry) Warning {
	text := "unknown config " + e.key + " (set by " + e.origin + ")"
	key := strings.ToLower(e.key)
	if name, ok := envKey(strings.ToUpper(e.key)); ok { // a variable name in a file
		key = name
	}
	if topic := Lookup(TopicScope, key); topic != nil && len(topic.Synonyms) > 0 {
		text += ": this is a topic config; the broker config is " + topic.Synonyms[0].Name
	} else if near := Nearest(BrokerScope, key); near != "" {
		text += ": did you mean " + near + "?"
	}
	return Warning{Key: e.key, Text: text, IsUnknown: true}
}

// Nearest returns the setting whose name is most similar to name, or "" if none is similar.
func Nearest(scope Scope, name string) string {
	best := ""
	distance := max(2, len(name)/4) + 1
	for _, table := range tables(scope) {
		for i := range table {
			s := &table[i]
			if s.Internal {
				continue
			}
			if d := spelling.DistanceWithSwaps(s.Name, name, distance+1); d < distance ||
				d == distance && best != "" && s.Name < best {
				best = s.Name
				distance = d
			}
		}
	}
	return best
}
