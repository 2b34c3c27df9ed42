package main

import (
	"bufio"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/rest/consumer"
)

// TestREST produces and consumes records at a REST proxy in a process of its own, which has the
// settings of a file for Confluent's.
func TestREST(t *testing.T) {
	_, ready, _ := start(t, t.TempDir())
	broker := regexp.MustCompile(`PLAINTEXT://([^,]+)`).FindStringSubmatch(ready)[1]
	file := filepath.Join(t.TempDir(), "kafka-rest.properties")
	text := "bootstrap.servers=PLAINTEXT://" + broker + "\nlisteners=http://127.0.0.1:0\n" +
		"consumer.request.timeout.ms=60000\nfetch.min.bytes=0\nclient.security.protocol=PLAINTEXT\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	c := command(t, "rest", file)
	c.Stderr = os.Stderr
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	url := regexp.MustCompile(`http://\S+`).FindString(line)
	if err != nil || url == "" {
		t.Fatalf("first line %q: %v", line, err)
	}
	checkRecords(t, url)
	if err := c.Process.Signal(os.Interrupt); err != nil {
		t.Error(err)
	}
	_ = c.Wait() // a command that Ctrl-C ends has the exit code 130
}

// TestRESTOfBroker starts the REST proxy in the process of a broker, and stops both.
func TestRESTOfBroker(t *testing.T) {
	c := command(t, "broker", "--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set",
		"log.dirs="+t.TempDir(), "--set", "rest.listeners=127.0.0.1:0", "--set",
		"rest.consumer.request.timeout.ms=60000", "--set", "rest.fetch.min.bytes=0")
	log, err := c.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	ready := regexp.MustCompile(`the REST proxy is ready" address=(http://\S+)`)
	lines := bufio.NewScanner(log)
	url := ""
	for url == "" && lines.Scan() {
		if m := ready.FindStringSubmatch(lines.Text()); m != nil {
			url = m[1]
		}
	}
	checkRecords(t, url)
	if err := c.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	for lines.Scan() { // the broker must not wait for a reader of its log
	}
	if err := c.Wait(); err != nil {
		t.Errorf("the broker ended with %v", err)
	}
}

// checkRecords writes a record and reads it as a consumer instance. Both versions of the API know
// the cluster.
func checkRecords(t *testing.T, url string) {
	t.Helper()
	const kind = "application/vnd.kafka.json.v2+json"
	const instance = "/consumers/readers/instances/a"
	for _, x := range []struct{ method, path, body, want string }{
		{"POST", "/topics/orders", `{"records":[{"value":{"n":1}}]}`, `"offset":0`},
		{"POST", "/consumers/readers",
			`{"name":"a","format":"json","auto.offset.reset":"earliest"}`, url + instance},
		{"POST", instance + "/assignments", `{"partitions":[{"topic":"orders","partition":0}]}`, ""},
		{"GET", instance + "/records", "", `"value":{"n":1}`},
		{"GET", "/v3/clusters", "", "KafkaClusterList"},
	} {
		q, err := http.NewRequest(x.method, url+x.path, strings.NewReader(x.body))
		if err != nil {
			t.Fatal(err)
		}
		if x.body != "" {
			q.Header.Set("Content-Type", kind)
		}
		if strings.HasSuffix(x.path, "/records") {
			q.Header.Set("Accept", kind)
		}
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode/100 != 2 || !strings.Contains(string(answer), x.want) {
			t.Errorf("%s %s: %v, status %d: %s", x.method, x.path, err, resp.StatusCode, answer)
		}
	}
}

// TestRESTSettings checks what weir rest does with settings, and which it refuses.
func TestRESTSettings(t *testing.T) {
	var log strings.Builder
	f := restFlags{
		sets: []string{"host.name=proxy", "port=1234", "consumer.instance.timeout.ms=5000",
			"consumer.auto.offset.reset=earliest", "consumer.enable.auto.commit=false",
			"producer.acks=1", "bootstrap.servers=127.0.0.1:9092", "zookeeper.connect=z", "consumer.threads=5"},
		environ: []string{"KAFKA_REST_ID=a", "KAFKA_REST_HOST_NAME=other", "KAFKA_ID=b"},
		server:  "127.0.0.1:9092", listen: "127.0.0.1:8082", registry: "http://localhost:8081",
	}
	none := func(string) bool { return false }
	s, err := f.resolve(slog.New(slog.NewTextHandler(&log, nil)), none)
	if err != nil {
		t.Fatal(err)
	}
	want := consumer.Settings{Reset: consumer.ResetEarliest, ManualCommit: true}
	if s.instances != want || len(s.producer) == 0 || s.cluster != f.server ||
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
	if s, err = f.resolve(slog.New(slog.DiscardHandler), listen); err != nil ||
		s.settings.String("rest.listeners") != f.listen {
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
		f.sets = []string{set}
		_, err := f.resolve(slog.New(slog.DiscardHandler), none)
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
		f := restFlags{sets: strings.Fields(sets), server: "127.0.0.1:9092", listen: ":8082"}
		_, err := f.resolve(slog.New(slog.NewTextHandler(&log, nil)), func(string) bool { return false })
		if err != nil || !strings.Contains(log.String(), want) {
			t.Errorf("%s: %v, and the log lacks %q: %s", sets, err, want, &log)
		}
	}
}
