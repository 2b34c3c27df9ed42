//go:build unix

package main

import (
	"bufio"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/security/securitytest"
)

// restStep is a request of user:password, or of a token, to a REST proxy, whose trusted reverse proxy the test is.
type restStep struct {
	user, from, request, body string
	status                    int
	want                      string
}

func checkSteps(t *testing.T, url string, steps ...restStep) {
	t.Helper()
	for _, x := range steps {
		method, path, _ := strings.Cut(x.request, " ")
		q, err := http.NewRequestWithContext(t.Context(), method, url+path, strings.NewReader(x.body))
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(x.body, "value_schema") {
			q.Header.Set("Content-Type", "application/vnd.kafka.avro.v2+json")
		} else if strings.HasPrefix(path, "/v3/") {
			q.Header.Set("Content-Type", "application/json")
		} else if x.body != "" {
			q.Header.Set("Content-Type", "application/vnd.kafka.json.v2+json")
		}
		if name, password, ok := strings.Cut(x.user, ":"); ok {
			q.SetBasicAuth(name, password)
		} else if x.user != "" {
			q.Header.Set("Authorization", "Bearer "+x.user)
		}
		q.Header.Set("X-Forwarded-For", x.from)
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != x.status || !strings.Contains(string(body), x.want) {
			t.Errorf("%+v: status %d, %v: %s", x, resp.StatusCode, err, body)
		}
	}
}

const (
	avroRecord   = `{"value_schema":"\"int\"","records":[{"value":1}]}`
	subscription = "GET /consumers/g/instances/a/subscription"
)

// callerSteps hold for every REST proxy that acts as its callers on a broker with plainUsers.
var callerSteps = []restStep{
	{"", "", "GET /topics", "", 401, "40101"},
	{"admin:b", "", "GET /topics", "", 401, "40101"},
	{"admin:a", "", "POST /topics/t", avroRecord, 200, `"offset":0`},
	{"bob:b", "", "POST /topics/t", avroRecord, 403, "on subject t-value"},
	{"bob:b", "", "POST /topics/t", `{"records":[{"value":1}]}`, 403, "40301"},
	{"bob:b", "", "GET /topics", "", 200, "[]"},
	{"admin:a", "", "POST /consumers/g", `{"name":"a"}`, 200, ""},
	{"bob:b", "", subscription, "", 404, "40403"},
	{"bob:b", "", "DELETE /consumers/g/instances/a", "", 404, "40403"},
	{"admin:a", "", subscription, "", 200, ""},
}

func startPlainUsers(t *testing.T, more ...string) *ephemeralProcess {
	in, _ := pipe(t)
	p := startEphemeral(t, t.TempDir(), in, append(append([]string{"broker"}, set(plainUsers...)...), set(more...)...)...)
	t.Cleanup(func() { _, _ = p.Process.Kill(), p.Wait() })
	return p
}

func TestRESTOfBrokerActsAsCaller(t *testing.T) {
	t.Parallel()
	p := startPlainUsers(t, "rest.listeners=127.0.0.1:0", "http.trusted.proxies=127.0.0.1")
	checkSteps(t, p.addresses["rest_url"], callerSteps...)
	checkSteps(t, p.addresses["rest_url"], restStep{"admin:a", "192.0.2.1", subscription, "", 404, "40403"})
}

// startRESTFor starts weir rest. stop returns its log.
func startRESTFor(t *testing.T, p *ephemeralProcess, sets ...string) (url string, stop func() string) {
	c := command(t, append([]string{"rest", "-b", p.addresses["bootstrap_servers"], "--listen", "127.0.0.1:0", "--schema-registry", p.addresses["schema_registry_url"],
		"--set", "client.security.protocol=SASL_PLAINTEXT"}, set(sets...)...)...)
	var log strings.Builder
	c.Stderr = &log
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	stop = func() string {
		_, _ = c.Process.Signal(os.Interrupt), c.Wait() // the exit code is 130
		return log.String()
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(stop())
	}
	return regexp.MustCompile(`http://\S+`).FindString(line), stop
}

func TestStandaloneRESTUsers(t *testing.T) {
	t.Parallel()
	p := startPlainUsers(t)
	url, stop := startRESTFor(t, p, "schema.registry.basic.auth.credentials.source=SASL_INHERIT")
	checkSteps(t, url, callerSteps...)
	if log := stop(); !strings.Contains(log, "authentication failed") || !strings.Contains(log, "User:bob") {
		t.Errorf("the audit lines are missing:\n%s", log)
	}

	url, stop = startRESTFor(t, p, "client.sasl.mechanism=PLAIN",
		`client.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="a";`)
	checkSteps(t, url, restStep{"", "", "GET /topics", "", 200, `"t"`})
	if log := stop(); !strings.Contains(log, "share the permissions") {
		t.Errorf("a shared user gets no warning:\n%s", log)
	}
}

func TestStandaloneRESTPassesOnTokens(t *testing.T) {
	t.Parallel()
	const own, java = "listener.name.sasl_plaintext.oauthbearer.", "org.apache.kafka.common.security.oauthbearer.OAuthBearer"
	issuer := securitytest.NewIssuer(t, "id", "secret")
	p := startPlainUsers(t, "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url="+issuer.KeysURL(),
		"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer="+issuer.URL,
		own+"sasl.jaas.config="+java+"LoginModule required;", own+"sasl.server.callback.handler.class="+java+"ValidatorCallbackHandler")
	var passedOn atomic.Value
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		passedOn.Store(r.Header.Get("Authorization"))
		_, _ = io.WriteString(w, `{"id":1,"version":1,"schema":"\"int\""}`)
	}))
	defer registry.Close()
	p.addresses["schema_registry_url"] = registry.URL
	url, stop := startRESTFor(t, p, "schema.registry.basic.auth.credentials.source=SASL_INHERIT")
	first, renewed, bob := issuer.Token("admin", time.Hour), issuer.Token("admin", 2*time.Hour), issuer.Token("bob", time.Hour)
	checkSteps(t, url, []restStep{
		{first, "", "POST /topics/t", avroRecord, 200, `"offset":0`},
		{first, "", "POST /consumers/g", `{"name":"a"}`, 200, ""},
		{bob, "", "GET /topics/t", "", 403, "40301"},
		{bob, "", subscription, "", 404, "40403"},
		{issuer.Token("admin", -time.Hour), "", subscription, "", 401, "40101"},
		{renewed[:len(renewed)-8], "", subscription, "", 401, "40101"},
		{renewed, "", subscription, "", 200, ""},
		{renewed, "", "POST /topics/u", avroRecord, 200, `"offset":0`},
	}...)
	if passedOn.Load() != "Bearer "+renewed {
		t.Error("the user's clients do not use the renewed token")
	}
	if log := stop(); strings.Contains(log, renewed[:40]) {
		t.Errorf("the log has a token:\n%s", log)
	}
}

func TestStandaloneRESTAudit(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t, demands{password: true})
	url, stop := startRESTFor(t, &ephemeralProcess{addresses: b.addresses}, "client.security.protocol=SASL_SSL", "http.trusted.proxies=127.0.0.1",
		"client.ssl.truststore.type=PEM", "client.ssl.truststore.location="+b.ca.File, "client.ssl.endpoint.identification.algorithm=")
	admin, post := "admin:"+anyPassword, "POST /v3/clusters/"+must(b.BrokerMetadata(t.Context())).Cluster
	checkSteps(t, url, []restStep{ // each address is authenticated separately
		{admin, "192.0.2.1", post + "/topics", `{"topic_name":"payroll"}`, 201, ""},
		{admin, "192.0.2.2", post + "/topics", `{"topic_name":"dry","validate_only":true}`, 200, ""},
		{admin, "192.0.2.3", post + "/topics/payroll/configs:alter", `{"data":[{"name":"retention.ms","value":"1"}],"validate_only":true}`, 204, ""},
		{admin, "192.0.2.4", post + "/acls", `{"resource_type":"TOPIC","resource_name":"t","pattern_type":"LITERAL",` +
			`"principal":"User:bob","host":"*","operation":"READ","permission":"ALLOW"}`, 201, ""},
	}...)
	if log := stop(); strings.Count(log, "administrative change") != 2 || !strings.Contains(log, "Topic:payroll") || !strings.Contains(log, "User:bob") {
		t.Errorf("the log does not name exactly the two changes:\n%s", log)
	}
	b.admin.expect("POST", b.addresses["control_url"]+"/brokers/stop", "{}", 200, "") // writes the summaries
	testwait.Condition(t, "the stop is logged", func() bool { return strings.Contains(b.log(), "listener=control") })
	if strings.Contains(b.log(), path.Base(b.addresses["control_url"])) {
		t.Errorf("the log has the control API's secret:\n%s", b.log())
	}
	if regexp.MustCompile(`authentication failed.* count=`).MatchString(b.log()) {
		t.Errorf("the proxy repeats mechanisms that have rejected the user:\n%s", b.log())
	}
}

func TestStandaloneRESTExplainsListenerWithoutSASL(t *testing.T) {
	t.Parallel()
	url, stop := startRESTFor(t, &ephemeralProcess{addresses: map[string]string{"bootstrap_servers": brokertest.Start(t).Addr()}})
	defer stop()
	checkSteps(t, url, restStep{"admin:a", "", "GET /topics", "", 503, "offers no SASL mechanism"})
}

// The limits reject the producer's connection for metadata, and a later one.
func TestRESTNamesTheConnectionLimit(t *testing.T) {
	t.Parallel()
	p := startPlainUsers(t, "rest.listeners=127.0.0.1:0", "http.trusted.proxies=127.0.0.1",
		"max.connections.per.ip.overrides=192.0.2.0:0,192.0.2.1:1")
	const record = `{"records":[{"value":1}]}`
	checkSteps(t, p.addresses["rest_url"], restStep{"admin:a", "", "POST /topics/t", record, 200, `"offset":0`},
		restStep{"admin:a", "192.0.2.0", "POST /topics/t", record, 200, "raise max.connections.per.ip"},
		restStep{"admin:a", "192.0.2.1", "POST /topics/t", record, 200, "raise max.connections.per.ip"})
}
