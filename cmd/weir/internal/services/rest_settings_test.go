package services

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"weir/services/rest/consumer"
)

// TestRESTSettings checks what weir rest does with settings, and which it refuses.
func TestRESTSettings(t *testing.T) {
	var log strings.Builder
	f := RESTOptions{
		Sets: []string{"host.name=proxy", "port=1234", "consumer.instance.timeout.ms=5000",
			"consumer.auto.offset.reset=earliest", "consumer.enable.auto.commit=false",
			"producer.acks=1", "bootstrap.servers=127.0.0.1:9092", "zookeeper.connect=z", "consumer.threads=5"},
		Environ: []string{"KAFKA_REST_ID=a", "KAFKA_REST_HOST_NAME=other", "KAFKA_ID=b"},
		Server:  "127.0.0.1:9092", Listen: "127.0.0.1:8082", Registry: "http://localhost:8081",
	}
	none := func(string) bool { return false }
	s, err := f.Resolve(slog.New(slog.NewTextHandler(&log, nil)), none)
	if err != nil {
		t.Fatal(err)
	}
	want := consumer.Settings{Reset: consumer.ResetEarliest, ManualCommit: true}
	if s.instances != want || len(s.producer) == 0 || s.cluster != f.Server ||
		s.settings.String("rest.listeners") != ":1234" ||
		s.settings.String("rest.id") != "a" || s.settings.String("rest.host.name") != "proxy" ||
		s.settings.Duration("rest.consumer.instance.timeout.ms") != 5*time.Second {
		t.Errorf("the settings are %+v", s)
	}
	if text := log.String(); strings.Count(text, "has no effect") != 2 ||
		!strings.Contains(text, "zookeeper.connect") || !strings.Contains(text, "consumer.threads") {
		t.Errorf("the warnings are %s", text)
	}
	listen := func(flag string) bool { return flag == "listen" }
	if s, err = f.Resolve(slog.New(slog.DiscardHandler), listen); err != nil ||
		s.settings.String("rest.listeners") != f.Listen {
		t.Errorf("the flag does not take precedence: %v", err)
	}
	for set, want := range map[string]string{
		"authentication.method=BASIC":       "authentication.realm is not set",
		"authentication.method=BEARER":      "is not supported",
		"authentication.method=DIGEST":      "must be one of",
		"http.trusted.proxies=nginx":        "neither an IP address",
		"api.endpoints.blocklist=api.v3.*":  "serves all endpoints",
		"listeners=https://127.0.0.1:1":     "set ssl.keystore.location",
		"consumer.request.timeout.ms=x":     "consumer.request.timeout.ms=x: must be",
		"fetch.min.bytes=10000001":          "fetch.min.bytes=10000001: must be",
		"consumer.auto.offset.reset=newest": "auto.offset.reset",
		"producer.linger.ms=100000":         "linger",
		"producer.acks=2":                   "acks",
		"client.security.protocol=x":        "security.protocol",
		"nothing":                           "must be key=value",
	} {
		f.Sets = []string{set}
		_, err := f.Resolve(slog.New(slog.DiscardHandler), none)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v", set, err)
		}
	}
}

// Configs that cannot take effect get a warning, and do not keep the proxy from starting.
func TestRESTWarnings(t *testing.T) {
	for sets, want := range map[string]string{
		"schema.registry.bearer.auth.credentials.source=CUSTOM":                "CUSTOM is not supported",
		"schema.registry.ssl.truststore.location=":                             "ignoring the TLS and token configs",
		"ssl.client.authentication=REQUIRED client.security.protocol=SASL_SSL": "does not protect addresses without TLS",
		"ssl.truststore.location=ca.pem":                                       "no effect without an https address",
		"authentication.roles=admin":                                           "set authentication.method=BASIC",
		"client.security.protocol=SASL_SSL client.sasl.jaas.config=":           "passwords can be read",
	} {
		var log strings.Builder
		f := RESTOptions{Sets: strings.Fields(sets), Server: "127.0.0.1:9092", Listen: ":8082"}
		_, err := f.Resolve(slog.New(slog.NewTextHandler(&log, nil)), func(string) bool { return false })
		if err != nil || !strings.Contains(log.String(), want) {
			t.Errorf("%s: %v, and the log lacks %q: %s", sets, err, want, &log)
		}
	}
}

// Kubernetes sets these variables for a service named kafka-rest.
func TestRESTIgnoresServiceVariables(t *testing.T) {
	var log strings.Builder
	f := RESTOptions{Server: "127.0.0.1:1", Listen: "127.0.0.1:2", Registry: "http://127.0.0.1:3",
		Environ: []string{"KAFKA_REST_PORT=tcp://10.0.0.7:8082", "KAFKA_REST_SERVICE_HOST=10.0.0.7"}}
	s, err := f.Resolve(slog.New(slog.NewTextHandler(&log, nil)), func(string) bool { return false })
	if err != nil || s.settings.String("rest.listeners") != f.Listen || log.Len() > 0 {
		t.Errorf("got the error %v, and the warnings %s", err, &log)
	}
}
