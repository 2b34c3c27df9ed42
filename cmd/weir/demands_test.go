//go:build unix

package main

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"weir/cmd/weir/internal/services"

	"weir/broker/brokertest"
	"weir/internal/testkit/testenv"
	"weir/security/securitytest"
)

const (
	registryPrefix, restPrefix = "schema.registry.", "rest."
	topicAuthorizer            = "io.confluent.kafka.schemaregistry.security.authorizer.topicacl.SimpleTopicAclAuthorizer"
	loginHandler               = "rest.servlet.initializor.classes=io.confluent.common.security.jetty.initializer.AuthenticationHandler"
	registryExtension          = "resource.extension.class=io.confluent.kafka.schemaregistry.security.SchemaRegistrySecurityResourceExtension"
	restExtension              = "kafka.rest.resource.extension.class=io.confluent.kafkarest.security.KafkaRestSecurityResourceExtension"
)

// confluentOAuth returns the configs with which Confluent's services require an issuer's tokens.
func confluentOAuth(prefix string, issuer *securitytest.Issuer) []string {
	return []string{prefix + loginHandler, prefix + "authentication.method=NONE", prefix + "oauthbearer.jwks.endpoint.url=" + issuer.KeysURL(),
		prefix + "oauthbearer.expected.issuer=" + issuer.URL, prefix + "oauthbearer.expected.audience=kafka"}
}

// checkTokens expects a request to need a valid token of the issuer.
func checkTokens(t *testing.T, url, request string, issuer *securitytest.Issuer) {
	t.Helper()
	checkSteps(t, url, []restStep{
		{"", "", request, "", 401, "bearer token"},
		{"admin:a", "", request, "", 401, "bearer token"},
		{issuer.Token("admin", -time.Hour), "", request, "", 401, ""},
		{securitytest.NewIssuer(t, "id", "secret").Token("admin", time.Hour), "", request, "", 401, ""},
		{issuer.Token("admin", time.Hour), "", request, "", 200, ""},
	}...)
}

// checkOwners expects consumer instances to belong to the user of a token.
func checkOwners(t *testing.T, url string, issuer *securitytest.Issuer) {
	t.Helper()
	checkSteps(t, url, restStep{issuer.Token("admin", time.Hour), "", "POST /consumers/g", `{"name":"a"}`, 200, ""},
		restStep{issuer.Token("bob", time.Hour), "", subscription, "", 404, ""},
		restStep{issuer.Token("admin", time.Hour), "", subscription, "", 200, ""})
}

func TestStandaloneServicesRequireTokens(t *testing.T) {
	t.Parallel()
	issuer, broker := securitytest.NewIssuer(t, "id", "secret"), brokertest.Start(t).Addr()
	url, stopRegistry := startRegistryProcess(t, broker, confluentOAuth("", issuer)...)
	checkTokens(t, url, "GET /subjects", issuer)
	stopRegistry()

	url, stopRegistry = startRegistryProcess(t, broker, append(confluentOAuth("", issuer), "oauthbearer.expected.audience=other")...)
	checkSteps(t, url, restStep{issuer.Token("admin", time.Hour), "", "GET /subjects", "", 401, ""})
	stopRegistry()

	// Confluent needs neither the audience nor the issuer.
	url, stop := startRESTFor(t, &ephemeralProcess{addresses: map[string]string{"bootstrap_servers": broker}},
		"client.security.protocol=PLAINTEXT", "oauthbearer.jwks.endpoint.url="+issuer.KeysURL())
	checkTokens(t, url, "GET /topics", issuer)
	checkOwners(t, url, issuer)
	if log := stop(); strings.Contains(log, "no effect") || !strings.Contains(log, "any audience") {
		t.Errorf("the log is:\n%s", log)
	}
}

// While the issuer is down, a service starts, and admits nobody.
func TestTokensWithoutKeys(t *testing.T) {
	t.Parallel()
	down := httptest.NewServer(http.NotFoundHandler())
	defer down.Close()
	url, stop := startRegistryProcess(t, brokertest.Start(t).Addr(), "oauthbearer.jwks.endpoint.url="+down.URL)
	defer stop()
	checkSteps(t, url, restStep{"", "", "GET /subjects", "", 401, ""}, restStep{"token", "", "GET /subjects", "", 503, ""})
}

func TestEmbeddedServicesRequireTokens(t *testing.T) {
	t.Parallel()
	const own, java = "listener.name.sasl_plaintext.oauthbearer.", "org.apache.kafka.common.security.oauthbearer.OAuthBearer"
	issuer := securitytest.NewIssuer(t, "id", "secret")
	services := append(append(confluentOAuth(registryPrefix, issuer), confluentOAuth(restPrefix, issuer)...), "rest.listeners=127.0.0.1:0")
	in, _ := pipe(t)
	open := startEphemeral(t, t.TempDir(), in, append([]string{"broker"}, set(services...)...)...)
	t.Cleanup(func() { _, _ = open.Process.Kill(), open.Wait() })
	secured := startPlainUsers(t, append(services, "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url="+issuer.KeysURL(),
		"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer="+issuer.URL, restPrefix+restExtension, registryPrefix+registryExtension,
		own+"sasl.jaas.config="+java+"LoginModule required;", own+"sasl.server.callback.handler.class="+java+"ValidatorCallbackHandler")...)
	for _, p := range []*ephemeralProcess{open, secured} {
		checkTokens(t, p.addresses["schema_registry_url"], "GET /subjects", issuer)
		checkTokens(t, p.addresses["rest_url"], "GET /topics", issuer)
		checkOwners(t, p.addresses["rest_url"], issuer)
		checkSteps(t, p.addresses["rest_url"], restStep{issuer.Token("admin", time.Hour), "", "POST /topics/t", avroRecord, 200, `"offset":0`})
	}
	checkSteps(t, secured.addresses["schema_registry_url"], restStep{issuer.Token("bob", time.Hour), "", "GET /subjects/t-value/versions", "", 403, ""})
}

// demandCases are configs of the registry or the REST proxy on an unsecured cluster, with a part of the reason
// why the service does not start, or "".
var demandCases = []struct{ services, configs, want string }{
	{"registry rest", loginHandler, "requires authentication"},
	{"registry rest", strings.Replace(loginHandler, "AuthenticationHandler", "InstallBearerOrBasicSecurityHandler", 1) +
		" public.key.path=mds.pem", "requires authentication"},
	{"registry rest", "rest.servlet.initializor.classes=com.example.Guard", "cannot load Java classes"},
	{"registry rest", "authentication.method=BEARER", "oauthbearer.jwks.endpoint.url"},
	{"registry rest", "listener.name.http.authentication.method=BASIC", "requires authentication"},
	{"registry rest", "oauthbearer.jwks.endpoint.url=ftp://127.0.0.1", "cannot validate tokens"},
	{"registry rest", "oauthbearer.jwks.endpoint.url=file:///keys authentication.roles=admin", "authentication.roles=admin"},
	{"registry rest", "ssl.client.authentication=REQUIRED", "no https address"},
	{"registry rest", "ssl.client.auth=true", "no https address"},
	{"registry", registryExtension, "requires authorization"},
	{"registry", "schema.registry." + registryExtension, "requires authorization"},
	{"registry", "resource.extension.class=io.confluent.dekregistry.DekRegistryResourceExtension,com.example.ReadOnly", "com.example.ReadOnly"},
	{"registry", "confluent.schema.registry.authorizer.class=io.confluent.kafka.schemaregistry.security.authorizer.rbac.RbacAuthorizer", "RbacAuthorizer"},
	{"registry", "schema_registry.schema_registry_api.authentication_method=none,http_basic", "Redpanda"},
	{"rest", restExtension, "share one Kafka user"},
	{"rest", strings.TrimPrefix(restExtension, "kafka.rest."), "share one Kafka user"},
	{"registry rest", "resource.extension.classes=com.example.Guard", "cannot load Java classes"},
	{"rest", "api.endpoints.allowlist=api.v3.clusters.*", "serves all endpoints"},
	{"rest", "pandaproxy.pandaproxy_api_tls.enabled=true", "Redpanda"},

	{"registry rest", "authentication.method=NONE authentication.roles=admin oauthbearer.jwks.endpoint.url=ftp://unused", ""},
	{"registry rest", "rest.servlet.initializor.classes= ssl.client.auth=false listener.name.https.authentication.method=BASIC", ""},
	{"registry rest", "ssl.client.authentication=NONE ssl.client.auth=true", ""},
	{"registry rest", "ssl.client.authentication=REQUESTED confluent.metadata.bootstrap.server.urls=https://127.0.0.1:1", ""},
	{"registry", "resource.extension.class=io.confluent.dekregistry.DekRegistryResourceExtension", ""},
}

func TestStandaloneServicesMeetDemands(t *testing.T) {
	for _, x := range demandCases {
		var failures []string
		if strings.Contains(x.services, "rest") {
			f := services.RESTOptions{Sets: strings.Fields(x.configs), Server: "127.0.0.1:1", Listen: "127.0.0.1:0"}
			if _, err := f.Resolve(slog.New(slog.DiscardHandler), func(string) bool { return false }); err != nil {
				failures = append(failures, err.Error())
			} else {
				failures = append(failures, "")
			}
		}
		if strings.Contains(x.services, "registry") {
			// The invalid level ends a registry that has passed the checks, before it listens.
			_, _, errs := output(nil, append([]string{"registry", "--set", "schema.compatibility.level=x"}, set(strings.Fields(x.configs)...)...)...)
			if strings.Contains(errs, "schema.compatibility.level=x") {
				errs = ""
			}
			failures = append(failures, errs)
		}
		for _, got := range failures {
			if (got == "") != (x.want == "") || !strings.Contains(got, x.want) {
				t.Errorf("%s: got %q, want %q", x.configs, got, x.want)
			}
		}
	}
}

// checkEmbedded expects a broker to start, and a service to be closed for a reason, or open if want is "".
func checkEmbedded(t *testing.T, service, configs, want string, broker ...string) {
	t.Helper()
	prefix := map[string]string{"registry": registryPrefix, "rest": restPrefix}[service]
	all := append([]string{prefix + "listeners=127.0.0.1:0"}, broker...)
	for _, pair := range testenv.Fields(configs) {
		all = append(all, prefix+pair)
	}
	var log strings.Builder
	urls := listenForServices(t, &log, all...).URLs()
	isOpen := len(urls.Registry)+len(urls.REST) > 0
	if _, logged, _ := strings.Cut(log.String(), "level=ERROR"); isOpen != (want == "") || !strings.Contains(logged, want) {
		t.Errorf("%s with %s: open is %t, want the reason %q:\n%s", service, configs, isOpen, want, &log)
	}
}

func TestEmbeddedServicesMeetDemands(t *testing.T) {
	for _, x := range demandCases {
		for service := range strings.FieldsSeq(x.services) {
			if x.configs == "ssl.client.auth=true" { // a broker knows whether the cluster is open anyway
				checkEmbedded(t, service, x.configs, "")
				checkEmbedded(t, service, x.configs, x.want, "authorizer.class.name="+kafkaAuthorizer)
				checkEmbedded(t, service, x.configs+" authentication.method=NONE", x.want, plainUsers...)
				continue
			}
			checkEmbedded(t, service, x.configs, x.want)
		}
	}
	const authorizer = "confluent.schema.registry.authorizer.class="
	for _, service := range []string{"registry", "rest"} {
		checkEmbedded(t, service, "authentication.method=BASIC", "add a SASL listener")
		checkEmbedded(t, service, "listeners=https://127.0.0.1:0", "needs a certificate")
		checkEmbedded(t, service, loginHandler, "", plainUsers...)
		checkEmbedded(t, service, loginHandler+" authentication.method=NONE", "requires authentication", plainUsers...)
		checkEmbedded(t, service, "authentication.method=BASIC authentication.roles=**", "", plainUsers...)
		checkEmbedded(t, service, "authentication.method=BASIC authentication.roles=admin", "have roles", plainUsers...)
		checkEmbedded(t, service, "oauthbearer.jwks.endpoint.url=file:///keys", "add OAUTHBEARER", plainUsers...)
	}
	checkEmbedded(t, "registry", authorizer+kafkaAuthorizer, "requires authorization")
	checkEmbedded(t, "registry", authorizer+kafkaAuthorizer, "", plainUsers...)
	checkEmbedded(t, "registry", authorizer+topicAuthorizer, "requires authorization", plainUsers...)
}

// The console and the metrics stay closed if they cannot authenticate as their configs demand.
func TestPagesMeetDemands(t *testing.T) {
	t.Parallel()
	oidc := []string{"console.url=http://127.0.0.1", "console.oidc.issuer.url=https://127.0.0.1:1", "console.oidc.client.id=weir"}
	for _, x := range []struct {
		configs    []string
		path, want string
	}{
		{oidc, "/topics", "requires a login"},
		{oidc[1:], "/topics", "set console.url"},
		{oidc[:2], "/topics", "client.id is missing"},
		{[]string{"http.listeners=http://127.0.0.1:0,https://127.0.0.1:0"}, "/topics", "needs a certificate"},
		{[]string{"http.ssl.client.authentication=REQUIRED"}, "/topics", "no https address"},
		{[]string{"http.metrics.authentication.enable=true"}, "/metrics", "requires authentication"},
	} {
		in, _ := pipe(t)
		p := startEphemeral(t, t.TempDir(), in, append([]string{"broker"}, set(x.configs...)...)...)
		checkSteps(t, p.addresses["console_url"], restStep{"", "", "GET " + x.path, "", 503, x.want}, restStep{"", "", "GET /readyz", "", 200, ""})
		_, _ = p.Process.Kill(), p.Wait()
	}
	// The invalid port ends a console that has passed the check.
	if _, _, errs := output(nil, "console", "-b", "127.0.0.1:1", "--listen", "127.0.0.1:99999", "--config", writeLines(t, oidc...)); !strings.Contains(errs, "requires a login") {
		t.Errorf("weir console: %s", errs)
	}
}

// Confluent's security plugins prevent no start if the service does what they are for.
func TestDemandsThatAreMet(t *testing.T) {
	issuer, ca := securitytest.NewIssuer(t, "id", "secret"), securitytest.NewCA(t, t.TempDir(), "ca")
	login := `-Djava.security.auth.login.config="` + writeLines(t,
		`R { org.eclipse.jetty.jaas.spi.PropertyFileLoginModule required file="`+writeLines(t, "admin: a,staff")+`"; };`) + `"`
	const basic = "authentication.method=BASIC authentication.realm=R "
	certificates := " ssl.client.authentication=REQUIRED ssl.keystore.type=PEM ssl.keystore.location=" + ca.KeyStore(t)
	for configs, starts := range map[string]bool{
		"client.security.protocol=SASL_SSL " + restExtension:              true,
		basic + "auth.ssl.principal.mapping.rules=invalid":                false,
		basic + "authentication.roles=staff":                              true,
		"listeners=https://127.0.0.1:0" + certificates:                    true,
		"listeners=https://127.0.0.1:0,http://127.0.0.1:0" + certificates: false,
	} {
		f := services.RESTOptions{Sets: append(testenv.Fields(configs), loginHandler), Server: "127.0.0.1:1", Listen: "127.0.0.1:0",
			Environ: []string{"KAFKAREST_OPTS=" + login}}
		if _, err := f.Resolve(slog.New(slog.DiscardHandler), func(string) bool { return false }); (err == nil) != starts {
			t.Errorf("%s: %v", configs, err)
		}
	}
	t.Setenv("SCHEMA_REGISTRY_OPTS", login)
	t.Setenv("SCHEMA_REGISTRY_OAUTHBEARER_JWKS_ENDPOINT_URL", issuer.KeysURL())
	url, stop := startRegistryProcess(t, brokertest.Start(t).Addr(), strings.Fields(basic+loginHandler)...)
	defer stop()
	for user, status := range map[string]int{"": 401, "admin:b": 401, "admin:a": 200, "token": 401, issuer.Token("bob", time.Hour): 200} {
		checkSteps(t, url, restStep{user, "", "GET /subjects", "", status, ""})
	}
}

// An embedded service does not apply its own rules, so it must not admit the certificates that they reject.
func TestEmbeddedServicesWithPrincipalRules(t *testing.T) {
	const rules = " auth.ssl.principal.mapping.rules=RULE:^CN=(app)$/$1/"
	https := "listeners=https://127.0.0.1:0 ssl.keystore.type=PEM ssl.keystore.location=" + securitytest.NewCA(t, t.TempDir(), "ca").KeyStore(t)
	for _, service := range []string{"registry", "rest"} {
		checkEmbedded(t, service, https+" ssl.client.authentication=REQUIRED"+rules, "admits only some certificates")
		checkEmbedded(t, service, https+" ssl.client.authentication=REQUIRED"+rules+",DEFAULT", "")
		checkEmbedded(t, service, https+rules, "")
	}
}
