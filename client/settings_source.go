package client

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"weir/internal/weburl"
)

// Source says where a command finds the settings of its client, and the brokers.
type Source struct {
	File      string // a properties file, "" for none
	Server    string // host:port of brokers, separated by commas; takes precedence over File
	Otherwise string // host:port of brokers if neither Server nor File names any

	Warnings io.Writer // nil for none
}

// Load returns the client's settings. They include bootstrap.servers.
func (s Source) Load() (Properties, error) {
	p, err := Load(s.File)
	if failed, ok := errors.AsType[*Exception](err); ok && strings.HasSuffix(failed.Class, "NoSuchFileException") {
		return nil, fmt.Errorf("file %s does not exist", s.File)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", s.File, err)
	}
	err = p.expandEnvironment(func(unresolved error) {
		if s.Warnings != nil {
			fmt.Fprintf(s.Warnings, "warning: %s: %v\n", s.File, unresolved)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.File, err)
	}
	if p["sasl.username"] != "" && p.LacksCredentials() {
		return nil, fmt.Errorf("%s: sasl.username is a librdkafka config; set sasl.mechanism and sasl.jaas.config "+
			"as for Kafka's Java client, such as sasl.mechanism=PLAIN and sasl.jaas.config="+
			`org.apache.kafka.common.security.plain.PlainLoginModule required username="USER" password="PASSWORD";`, s.File)
	}
	if s.Warnings != nil && s.Server == "" && p["bootstrap.servers"] == "" {
		if keys := slices.DeleteFunc(slices.Sorted(maps.Keys(p)), isOtherKey); len(keys) > 0 {
			text := fmt.Sprintf("warning: %s has %q, which is ignored: did you mean bootstrap.servers?", s.File, keys[0])
			if s.Otherwise != "" {
				text += " Using " + s.Otherwise
			}
			fmt.Fprintln(s.Warnings, text)
		}
	}
	s.translateTLS(p)
	if s.Warnings != nil {
		p.WarnIfClearText(s.Warnings)
	}
	p["bootstrap.servers"] = cmp.Or(s.Server, p["bootstrap.servers"], s.Otherwise)
	return p, nil
}

// translateTLS uses librdkafka's CA file as the trust store, and names its other TLS configs as
// unsupported. A file for both clients has Java's configs too, which take precedence.
func (s Source) translateTLS(p Properties) {
	for _, prefix := range []string{"ssl.", "schema.registry.ssl."} {
		hasTrust := p[prefix+"truststore.location"]+p[prefix+"truststore.certificates"] != ""
		hasKey := p[prefix+"keystore.location"]+p[prefix+"keystore.key"] != ""
		ca := p[prefix+"ca.location"]
		// A CA that cannot be read is an error when it is loaded, and no reason to trust the system's.
		if info, err := os.Stat(ca); !hasTrust && !errors.Is(err, fs.ErrNotExist) && (err != nil || !info.IsDir()) {
			p[prefix+"truststore.location"], p[prefix+"truststore.type"], hasTrust = ca, "PEM", true
		}
		for _, c := range []struct {
			name, advice string
			isReplaced   bool
		}{
			{"ca.location", "it must be an existing PEM file", hasTrust || ca == "probe"},
			{"ca.pem", "set " + prefix + "ca.location", hasTrust},
			{"certificate.location", "set " + prefix + "keystore.location as for Kafka's Java client", hasKey},
			{"certificate.pem", "set " + prefix + "keystore.location as for Kafka's Java client", hasKey},
		} {
			if p[prefix+c.name] != "" && !c.isReplaced && s.Warnings != nil {
				fmt.Fprintf(s.Warnings, "warning: %s has librdkafka's %s, which is ignored: %s\n", s.File, prefix+c.name, c.advice)
			}
		}
	}
}

// WarnIfClearText prints a warning if the client would authenticate to its OAuth server over plain
// HTTP.
func (p Properties) WarnIfClearText(w io.Writer) {
	if p.usesSASL() && p["sasl.mechanism"] == "OAUTHBEARER" {
		weburl.WarnIfClearText(w, "the OAuth client's credentials", p.text("sasl.oauthbearer.token.endpoint.url", ""))
	}
}

// isOtherKey reports whether a key is not a near miss of bootstrap.servers: a typo, or its name in
// another client or framework.
func isOtherKey(key string) bool {
	const want = "bootstrap.servers"
	plain := strings.NewReplacer("_", ".", "-", ".").Replace(strings.ToLower(key))
	return key == want || EditDistance(plain, want, 4) >= 4 && !strings.HasSuffix(plain, "kafka."+want) &&
		plain != "metadata.broker.list"
}
