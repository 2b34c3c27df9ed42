package config

import "strings"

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
	return isREST && !isRESTSecurity(key) && editDistance(key, Nearest(BrokerScope, key), 2) <= 2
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
		return Warning{
			Key:  e.key,
			Text: text + ": this is a topic config; the broker config is " + topic.Synonyms[0].Name,
		}
	}
	if near := Nearest(BrokerScope, key); near != "" {
		text += ": did you mean " + near + "?"
	}
	return Warning{Key: e.key, Text: text}
}

// Nearest returns the setting whose name is most similar to name, or "" if none is similar.
func Nearest(scope Scope, name string) string {
	best := ""
	distance := max(2, len(name)/4) + 1
	for _, table := range tables(scope) {
		for i := range table {
			s := &table[i]
			if s.Internal || abs(len(s.Name)-len(name)) >= distance {
				continue
			}
			if d := editDistance(s.Name, name, distance); d < distance ||
				d == distance && best != "" && s.Name < best {
				best = s.Name
				distance = d
			}
		}
	}
	return best
}

func abs(n int) int { return max(n, -n) }

// editDistance returns how many characters must be inserted, deleted, replaced or swapped to turn a
// into b. It stops counting at limit.
func editDistance(a, b string, limit int) int {
	before := make([]int, len(b)+1)
	last := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		least := i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
			least = min(least, row[j])
		}
		if least > limit {
			return limit + 1
		}
		before, last, row = last, row, before
	}
	return last[len(b)]
}
