package tools

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	compat "weir/compat-tests"
)

// Kafka's tools and Weir's get a token from an OAuth server, and log in with it: to a broker, and
// to a proxy that has a token of its own for the broker.
func TestTokensOfAnOAuthServer(t *testing.T) {
	issuer := compat.NewIssuer(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if secret != "change-me" || r.PostFormValue("grant_type") != "client_credentials" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		json.NewEncoder(w).Encode(map[string]string{"access_token": issuer.Token(t, id, time.Now().Add(time.Hour))})
	}))
	defer server.Close()
	b := compat.StartSecured(t, issuer.Settings()...)
	topic := compat.CreateTopic(t, b.Broker, 1)
	const kafka = "org.apache.kafka.common.security.oauthbearer."
	login := "sasl.mechanism=OAUTHBEARER\nsasl.login.callback.handler.class=" + kafka + "OAuthBearerLoginCallbackHandler\n" +
		"sasl.oauthbearer.token.endpoint.url=" + server.URL + "\nsasl.oauthbearer.client.credentials.client.id=orders-app\n" +
		"sasl.oauthbearer.client.credentials.client.secret=change-me\nsasl.jaas.config=" + kafka + "OAuthBearerLoginModule required;\n"
	var checks []string
	for _, s := range issuer.Settings() {
		if strings.HasPrefix(s, "sasl.oauthbearer.") {
			checks = append(checks, s)
		}
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"client.properties":   "security.protocol=SASL_PLAINTEXT\n" + login,
		"upstream.properties": login,
		"checks.properties":   strings.Join(checks, "\n"),
		"proxy.yaml": "clusters:\n- listen: 127.0.0.1:0\n  mode: single\n  upstream: [\"" + b.SASL + "\"]\n" +
			"  sasl: {mechanisms: [OAUTHBEARER], settings-file: " + dir + "/checks.properties}\n" +
			"  upstream-sasl: {settings-file: " + dir + "/upstream.properties}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("JAVA_TOOL_OPTIONS", "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+server.URL)
	weir, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	client := filepath.Join(dir, "client.properties")
	for name, address := range map[string]string{
		"broker": b.SASL, "proxy": compat.StartProxy(t, "--config", filepath.Join(dir, "proxy.yaml"))[""],
	} {
		over := *b.Broker
		over.Addr = address
		java := tryTool(t, &over, nil, "org.apache.kafka.tools.TopicCommand", "--list", "--command-config", client)
		ours := run(t, nil, weir, "kafka-topics", "--bootstrap-server", address, "--list", "--command-config", client)
		for program, r := range map[string]result{"Java": java, "Weir": ours} {
			if !strings.Contains(r.stdout, topic) {
				t.Errorf("%s through the %s: no topic %s in:\n%s%s", program, name, topic, r.stdout, r.stderr)
			}
		}
	}
}
