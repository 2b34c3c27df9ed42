package connect

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/text/lazyregexp"
	"weir/security"
	"weir/security/jaas"
	"weir/security/sasl"
)

var credentialLine = lazyregexp.New(`(?m)^[ \t]*sasl\.(username|password|oauthbearer\.client\.secret)[ \t]*=.*`)

// escapeCredentials keeps the backslashes in librdkafka's credentials, whose files have no escapes. In
// Java's format, a password that ends in one would also swallow the next line.
func escapeCredentials(text string) string {
	return credentialLine().ReplaceAllStringFunc(text, strings.NewReplacer(`\`, `\\`).Replace)
}

// translateTLS uses librdkafka's CA file as the trust store, and names its other TLS configs as
// unsupported. A file for both clients has Java's configs too, which take precedence.
func (f File) translateTLS(p Properties) {
	if p["ssl.endpoint.identification.algorithm"] == "none" {
		p["ssl.endpoint.identification.algorithm"] = ""
	}
	if strings.EqualFold(p["enable.ssl.certificate.verification"], "false") {
		f.warn("%s has librdkafka's enable.ssl.certificate.verification, which is ignored: set ssl.ca.location", f.Path)
	}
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
			{"crl.location", "Weir does not check whether certificates are revoked", false},
		} {
			if p[prefix+c.name] != "" && !c.isReplaced {
				f.warn("%s has librdkafka's %s, which is ignored: %s", f.Path, prefix+c.name, c.advice)
			}
		}
	}
}

// translateSASL turns librdkafka's credentials into a login module, unless the client has one.
func (p Properties) translateSASL() error {
	name := cmp.Or(p["sasl.mechanism"], p["sasl.mechanisms"])
	if name != "" {
		p["sasl.mechanism"] = name
	}
	if _, ok := p["sasl.jaas.config"]; ok {
		return nil
	}
	if _, err := ReadModule(p.Lookup); err == nil {
		return nil
	}
	m := jaas.Module{Name: jaas.SCRAM, Options: map[string]string{"username": p["sasl.username"], "password": p["sasl.password"]}}
	switch {
	case name == sasl.OAuthBearer && strings.EqualFold(p["sasl.oauthbearer.method"], "oidc"):
		m = p.oidcModule()
		const handler = "sasl.login.callback.handler.class" // the default one makes unsigned tokens
		p[handler] = cmp.Or(p[handler], "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler")
	case p["sasl.username"] == "":
		return nil
	case !slices.Contains(security.Mechanisms, name):
		return errors.New("sasl.username requires a mechanism with passwords: set sasl.mechanism to PLAIN, " +
			"SCRAM-SHA-256 or SCRAM-SHA-512, in capitals")
	case p["sasl.password"] == "":
		return errors.New("sasl.username is set without sasl.password: set both")
	case name == "PLAIN":
		m.Name = jaas.Plain
	}
	p["sasl.jaas.config"] = m.Setting()
	return nil
}

// oidcModule returns the login module for librdkafka's client credentials grant. The token endpoint and the
// scope have the same names in Java.
func (p Properties) oidcModule() jaas.Module {
	options := map[string]string{"clientId": p["sasl.oauthbearer.client.id"], "clientSecret": p["sasl.oauthbearer.client.secret"]}
	for _, pair := range config.SplitList(p["sasl.oauthbearer.extensions"]) {
		name, value, _ := strings.Cut(pair, "=")
		options["extension_"+name] = value
	}
	if ca := p["https.ca.location"]; ca != "" && ca != "probe" {
		options["ssl.truststore.type"], options["ssl.truststore.location"] = "PEM", ca
	} else if pem := p["https.ca.pem"]; pem != "" {
		options["ssl.truststore.type"], options["ssl.truststore.certificates"] = "PEM", pem
	}
	return jaas.Module{Name: jaas.OAuthBearer, Options: options}
}
