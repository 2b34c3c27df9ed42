package connect

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/text/spelling"
	"weir/internal/text/textfile"
)

// Properties are the configs of a Kafka client, by name.
type Properties map[string]string

// Lookup is a security.Setting.
func (p Properties) Lookup(name string) (string, bool) {
	value, ok := p[name]
	return value, ok
}

// ParseProperties parses a file in Java's format, and trims the values. name is for errors.
func ParseProperties(name string, text []byte) (Properties, error) {
	source, err := config.FromProperties(name, text)
	for key, value := range source.Values {
		source.Values[key] = strings.TrimSpace(value)
	}
	return source.Values, err
}

// File is a client's properties file, for Java or for librdkafka. All of Weir's own commands read it
// through Load, so that it means the same to each.
type File struct {
	Path string // "" for none
	// Defaults and Overrides are the command's client configs from elsewhere. They are merged before the
	// translation, so that Java's configs take precedence over librdkafka's wherever they are set.
	Defaults, Overrides Properties
	Server              string       // replaces bootstrap.servers, unless it is ""
	Otherwise           string       // the default of bootstrap.servers, or ""
	Warn                func(string) // may be nil
}

// Load returns the configs under Java's names, with the variables of config providers expanded.
func (f File) Load() (Properties, error) {
	own, err := f.read()
	if err != nil {
		return nil, err
	}
	p := Properties{}
	for _, layer := range []Properties{f.Defaults, own, f.Overrides} {
		maps.Copy(p, layer)
	}
	if servers := cmp.Or(f.Server, p[bootstrapServers], p["metadata.broker.list"]); servers != "" {
		p[bootstrapServers] = servers
	}
	f.warnOfTypos(own, p[bootstrapServers] != "")
	if f.Path != "" {
		if err := f.resolve(p); err != nil {
			return nil, fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	if servers := cmp.Or(p[bootstrapServers], f.Otherwise); strings.Contains(servers, "@") {
		return nil, errors.New("a bootstrap address must be HOST:PORT, without credentials: put them in the client file")
	} else if servers != "" {
		p[bootstrapServers] = strings.Join(config.SplitList(servers), ",")
	}
	return p, nil
}

const bootstrapServers = "bootstrap.servers"

func (f File) read() (Properties, error) {
	if f.Path == "" {
		return nil, nil
	}
	contents, err := os.ReadFile(f.Path)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Properties(contents)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Path, err)
	}
	return ParseProperties(f.Path, []byte(escapeCredentials(text)))
}

// resolve expands and then translates, so that a secret from a provider is quoted too. An unresolved
// variable is an error if the connection may use it, so that its name is not sent as a password.
func (f File) resolve(p Properties) error {
	unresolved, err := p.ExpandProviders()
	if err != nil {
		return err
	}
	protocol, invalid := ParseProtocol(p["security.protocol"])
	for _, key := range slices.Sorted(maps.Keys(unresolved)) {
		if key == bootstrapServers || key == "security.protocol" ||
			strings.HasPrefix(key, "sasl.") && (protocol.SASL || invalid != nil) ||
			strings.HasPrefix(key, "ssl.") && (protocol.TLS || invalid != nil) {
			return unresolved[key]
		}
		f.warn("%s: %v", f.Path, unresolved[key])
	}
	if codec := cmp.Or(p["compression.type"], p["compression.codec"]); codec != "" && codec != "inherit" {
		p["compression.type"] = codec
	}
	f.translateTLS(p)
	if err := p.translateSASL(); err != nil && protocol.SASL {
		return err
	}
	return nil
}

func (f File) warn(format string, args ...any) {
	if f.Warn != nil {
		f.Warn(fmt.Sprintf(format, args...))
	}
}

// usedNames are the client configs that have an effect in Weir, without the ssl.* and sasl.* configs that
// brokers have too. ssl.providers is there so that no config of Java or librdkafka counts as a typo.
const usedNames = `security.protocol config.providers client.id compression.type isolation.level max.request.size
	default.api.timeout.ms delivery.timeout.ms request.timeout.ms socket.connection.setup.timeout.ms
	schema.registry.url basic.auth.user.info schema.registry.basic.auth.user.info
	sasl.mechanism sasl.mechanisms sasl.username sasl.password ssl.ca.location ssl.crl.location ssl.providers
	https.ca.location sasl.oauthbearer.method sasl.oauthbearer.client.id sasl.oauthbearer.client.secret
	sasl.oauthbearer.extensions`

// warnOfTypos reports only near misses: an application's file also has configs of serializers and frameworks.
func (f File) warnOfTypos(own Properties, hasServers bool) {
	if f.Warn == nil || len(own) == 0 {
		return
	}
	names := strings.Fields(usedNames)
	for _, s := range config.Settings(config.BrokerScope) {
		if strings.HasPrefix(s.Name, "ssl.") || strings.HasPrefix(s.Name, "sasl.") {
			names = append(names, s.Name)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(own)) {
		plain := strings.NewReplacer("_", ".", "-", ".").Replace(strings.ToLower(key))
		if near := spelling.Similar(plain, names); near != "" && near != key {
			f.warn("%s has %q, which is ignored: did you mean %s?", f.Path, key, near)
		} else if !hasServers && key != bootstrapServers &&
			(spelling.Distance(plain, bootstrapServers, 4) < 4 || strings.HasSuffix(plain, "kafka."+bootstrapServers)) {
			using := ""
			if f.Otherwise != "" {
				using = " Using " + f.Otherwise
			}
			f.warn("%s has %q, which is ignored: did you mean %s?%s", f.Path, key, bootstrapServers, using)
		}
	}
}
