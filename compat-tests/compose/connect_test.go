package compose

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	compat "weir/compat-tests"
)

// Kafka Connect works beside Weir as connect.yaml describes it: one connector writes the lines of a
// file to a topic, and another one writes the topic to a second file.
func TestConnect(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	s := load(ctx, t, example(t, "connect.yaml"))
	if err := s.up(ctx); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	from, to := filepath.Join(dir, "from.txt"), filepath.Join(dir, "to.txt")
	var lines strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&lines, "line %d\n", i)
	}
	if err := os.WriteFile(from, []byte(lines.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, url := s.startConnect(ctx, dir, s.others["connect"])
	connect(ctx, t, url, "source", map[string]string{"connector.class": "LinesSource", "file": from, "topic": "lines"})
	connect(ctx, t, url, "sink", map[string]string{"connector.class": "LinesSink", "file": to, "topics": "lines"})
	for {
		got, err := os.ReadFile(to)
		if string(got) == lines.String() {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("the connectors copied %d of %d bytes (error: %v)", len(got), lines.Len(), err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// startConnect starts the service's worker from Kafka's jars on this machine. It returns a context
// that ends with the worker, and the address of the worker's REST interface. The worker uses the
// addresses of the file: the JVM gets the names of the containers from a file of hosts.
func (s *stack) startConnect(
	ctx context.Context, dir string, service types.ServiceConfig,
) (running context.Context, url string) {
	s.t.Helper()
	var hosts strings.Builder
	for name, c := range s.containers {
		ip, err := c.ContainerIP(ctx)
		if err != nil {
			s.t.Fatal(err)
		}
		fmt.Fprintln(&hosts, ip, name)
	}
	if err := os.WriteFile(filepath.Join(dir, "hosts"), []byte(hosts.String()), 0o600); err != nil {
		s.t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		s.t.Fatal(err)
	}
	url = "http://" + l.Addr().String()
	l.Close()
	settings := connectSettings(service)
	settings["listeners"] = url
	settings["rest.advertised.host.name"] = "127.0.0.1"
	delete(settings, "plugin.path") // folders of the image
	var text strings.Builder
	for key, value := range settings {
		fmt.Fprintf(&text, "%s=%s\n", key, value)
	}
	if err := os.WriteFile(filepath.Join(dir, "worker.properties"), []byte(text.String()), 0o600); err != nil {
		s.t.Fatal(err)
	}
	script, err := compat.KafkaScript()
	if err != nil {
		s.t.Fatal(err)
	}
	var log bytes.Buffer
	cmd := exec.Command(script, "connect", filepath.Join(dir, "worker.properties"))
	cmd.Env = append(os.Environ(), "KAFKA_TOOL_OPTS=-Djdk.net.hosts.file="+filepath.Join(dir, "hosts"))
	cmd.Stdout, cmd.Stderr = &log, &log
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.t.Logf("Kafka Connect printed:\n%s", &log)
		}
	})
	compat.Begin(s.t, cmd)
	running, end := context.WithCancel(ctx)
	go func() {
		defer end()
		_, _ = cmd.Process.Wait() // Begin's clean-up waits for the output
	}()
	return running, url
}

// connectSettings returns the worker's settings by the rule of the image.
func connectSettings(service types.ServiceConfig) map[string]string {
	settings := map[string]string{}
	for name, value := range service.Environment {
		if key, ok := strings.CutPrefix(name, "CONNECT_"); ok && value != nil {
			settings[strings.ToLower(strings.ReplaceAll(key, "_", "."))] = *value
		}
	}
	return settings
}

// connect creates a connector as soon as the worker is ready.
func connect(ctx context.Context, t *testing.T, url, name string, config map[string]string) {
	t.Helper()
	body, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	for {
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, url+"/connectors/"+name+"/config", bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		var text []byte
		if err == nil {
			text, _ = io.ReadAll(response.Body)
			response.Body.Close()
			if response.StatusCode == http.StatusCreated {
				return
			}
			err = fmt.Errorf("%s: %s", response.Status, text)
		}
		select {
		case <-ctx.Done():
			t.Fatalf("cannot create the connector %s: %v", name, err)
		case <-time.After(500 * time.Millisecond):
		}
	}
}
