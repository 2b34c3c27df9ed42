package main

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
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
