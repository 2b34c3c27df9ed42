package config

import (
	"strings"
	"testing"
)

// A config that Weir cannot act on prevents the start only if it secures a listener that the broker has.
func TestIgnoredSecurity(t *testing.T) {
	const (
		tls   = "listeners=SSL://127.0.0.1:1 security.inter.broker.protocol=SSL "
		sasl  = "listeners=SASL_PLAINTEXT://127.0.0.1:1 security.inter.broker.protocol=SASL_PLAINTEXT "
		oauth = sasl + "sasl.enabled.mechanisms=OAUTHBEARER sasl.mechanism.inter.broker.protocol=OAUTHBEARER "
		own   = "=com.example.Own"
	)
	for sets, want := range map[string]string{
		tls + "principal.builder.class" + own:                               "principal.builder.class",
		sasl + "listener.name.sasl_plaintext.principal.builder.class" + own: "principal.builder.class",
		"authorizer.class.name=a principal.builder.class" + own:             "principal.builder.class",
		tls + "ssl.engine.factory.class" + own:                              "ssl.engine.factory.class",
		tls + "ssl.client.auth=required ssl.trustmanager.algorithm=Spiffe":  "ssl.trustmanager.algorithm",
		oauth + "sasl.oauthbearer.jwt.validator.class" + own:                "jwt.validator.class",
		"enable.fips=true": "enable.fips",
		oauth + "listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer.jwt.validator.class" + own: "jwt.validator.class",

		"principal.builder.class" + own + " ssl.engine.factory.class" + own:                                            "",
		tls + "listener.name.other.principal.builder.class" + own:                                                      "",
		tls + "ssl.trustmanager.algorithm=Spiffe":                                                                      "",
		tls + "ssl.client.auth=required ssl.trustmanager.algorithm=SunX509":                                            "",
		sasl + "sasl.oauthbearer.jwt.validator.class" + own:                                                            "",
		sasl + "principal.builder.class=io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder":                      "",
		oauth + "sasl.oauthbearer.jwt.validator.class=org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator": "",
		"enable.fips=false zookeeper.ssl.client.enable=true confluent.metadata.server.authentication.method=BEARER " +
			"confluent.metrics.reporter.security.protocol=SASL_SSL kafka.rest.authentication.method=BASIC": "",
	} {
		source, err := FromSets(strings.Fields(sets))
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := Resolve(source); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want+"=") {
			t.Errorf("%s: got %v, want %q", sets, err, want)
		}
	}
}

func TestVariablesThatSecureHTTPPorts(t *testing.T) {
	for _, key := range []string{"rest.ssl.client.authentication", "http.ssl.client.authentication",
		"rest.oauthbearer.jwks.endpoint.url", "rest.api.endpoints.blocklist"} {
		name := "WEIR_" + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
		if got, ok := envKey(name); !ok || got != key {
			t.Errorf("%s is ignored", name)
		}
	}
}

// A dynamic config that would secure a listener without effect is rejected, unless it is stored already.
func TestIgnoredDynamicSecurity(t *testing.T) {
	s, _, err := Resolve(FromMap("test", map[string]string{"listeners": "PLAINTEXT://127.0.0.1:1,SSL://127.0.0.1:2",
		"listener.name.ssl.ssl.client.auth": "required"}))
	if err != nil {
		t.Fatal(err)
	}
	for pair, want := range map[string]string{
		"principal.builder.class=com.example.Own":                          "cannot load Java classes",
		"listener.name.ssl.ssl.engine.factory.class=com.example.Own":       "cannot load Java classes",
		"listener.name.ssl.ssl.trustmanager.algorithm=Spiffe":              "Java provider",
		"listener.name.ssl.ssl.principal.mapping.rules=RULE:a/b/":          "restart",
		"listener.security.protocol.map=PLAINTEXT:SSL,SSL:SSL":             "existing listener PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,A:SSL": "",
		"listener.name.plaintext.principal.builder.class=com.example.Own":  "",
	} {
		key, value, _ := strings.Cut(pair, "=")
		set := &Layers{Static: s, Broker: map[string]string{key: value}}
		if err := set.CheckBrokerSteps(&Layers{Static: s}); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", pair, err, want)
		}
		next := &Layers{Static: s, Broker: map[string]string{key: value, "log.retention.ms": "1000"}}
		if err := next.CheckBrokerSteps(set); err != nil {
			t.Errorf("%s prevents another change: %v", pair, err)
		}
	}
}
