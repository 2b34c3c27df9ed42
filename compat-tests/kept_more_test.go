package compat

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// keptMore reports whether the data of a commit also has encrypted records, a recording of the
// proxy and schemas.
func keptMore(commit string) bool { return slices.Contains(releasedSince("42c609d"), commit) }

const (
	keptDecrypted = "decrypted" // the proxy's cluster that decrypts records
	keptRecording = "traffic.rec"
	keptKeys      = "keys.txt"
	keptKey       = "first AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n"
)

// encrypted lets a proxy encrypt the records of a topic, and returns the file with its key.
func (m *maker) encrypted(admin *kadm.Client, dir, commit string) string {
	m.create(admin, "encrypted", 1, "retention.ms=-1")
	m.must(os.WriteFile(filepath.Join(dir, keptKeys), []byte(keptKey), 0o600))
	file, err := os.ReadFile(keptFile(commit, "-proxy.yaml"))
	m.must(err)
	file = []byte(strings.NewReplacer("UPSTREAM", m.addr, "FOLDER", dir).Replace(string(file)))
	m.must(os.WriteFile(filepath.Join(dir, "proxy.yaml"), file, 0o600))
	through := &maker{m.t, m.ctx, StartProxy(m.t, "--config", filepath.Join(dir, "proxy.yaml"))[keptDecrypted]}
	writer := through.client()
	defer writer.Close()
	through.produce(writer, "encrypted", 5, 3)
	return keptKeys
}

// checkDecrypted reads these records through the proxy.
func checkDecrypted(t *testing.T, addr string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"encrypted": {0: kgo.NewOffset().AtStart()}}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var values []string
	for len(values) < 3 {
		fetches := client.PollFetches(WaitContext(t))
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	sameText(t, "decrypted records", strings.Join(values, "\n"), "value 0 of round 5\nvalue 1 of round 5\nvalue 2 of round 5")
}

// recording records the traffic of a producer, and returns the file.
func (m *maker) recording(dir string) string {
	cmd, clusters := BeginProxy(m.t, "--upstream", m.addr, "--listen", "127.0.0.1:0", "--record", filepath.Join(dir, keptRecording))
	through := &maker{m.t, m.ctx, clusters[""]}
	writer := through.client()
	through.produce(writer, "plain", 6, 3)
	writer.Close()
	m.must(cmd.Process.Signal(syscall.SIGTERM))
	m.must(cmd.Wait())
	return keptRecording
}

// showRecording prints the recording with weir replay.
func showRecording(t *testing.T, dir string) string {
	t.Helper()
	binary, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(binary, "replay", "show", filepath.Join(dir, keptRecording)).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

// schemas registers a schema of each type.
func (m *maker) schemas(b *Broker) {
	r := StartRegistry(m.t, b)
	defer m.stopRegistry(r)
	for subject, body := range map[string]string{
		"avro-value":     `{"schema": "{\"type\":\"record\",\"name\":\"A\",\"fields\":[{\"name\":\"n\",\"type\":\"int\"}]}"}`,
		"json-value":     `{"schemaType": "JSON", "schema": "{\"type\":\"object\",\"properties\":{\"n\":{\"type\":\"integer\"}}}"}`,
		"protobuf-value": `{"schemaType": "PROTOBUF", "schema": "syntax = \"proto3\"; message P { int32 n = 1; }"}`,
	} {
		resp, err := http.Post(r.URL+"/subjects/"+subject+"/versions", "application/vnd.schemaregistry.v1+json", strings.NewReader(body))
		m.must(err)
		text, err := io.ReadAll(resp.Body)
		m.must(err)
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			m.t.Fatalf("register %s: %s: %s", subject, resp.Status, text)
		}
	}
}

// stopRegistry lets a registry leave its group, whose state is part of the data.
func (m *maker) stopRegistry(r *Registry) {
	m.must(r.cmd.Process.Signal(syscall.SIGTERM))
	_ = r.cmd.Wait() // the exit code after a signal is 130
}

// readSchemas returns all schemas of the registry, without the fields that later commits added.
func readSchemas(t *testing.T, b *Broker) string {
	t.Helper()
	resp, err := http.Get(StartRegistry(t, b).URL + "/schemas")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var schemas []struct {
		Subject string `json:"subject"`
		Version int    `json:"version"`
		ID      int    `json:"id"`
		Type    string `json:"schemaType,omitempty"`
		Schema  string `json:"schema"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&schemas); err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(schemas)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "},{", "},\n{") + "\n"
}

// checkMore compares the recording and the schemas with what the commit's own binary showed.
func checkMore(t *testing.T, commit, dir string, b *Broker) {
	t.Helper()
	compareKept(t, showRecording(t, dir)+readSchemas(t, b), commit, "-more.txt")
}
