package container

import (
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/internal/testkit/testenv"
)

// The broker listens where Redpanda's configuration file says, and clients are sent to the
// addresses in it.
func TestOfRedpanda(t *testing.T) {
	name := filepath.Join(t.TempDir(), "redpanda.yaml")
	read := func(text string) (config.Source, error) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, _, err := ofRedpanda(name, nil)
		return s, err
	}
	if s, _, err := ofRedpanda(name, nil); err != nil || !s.Empty() {
		t.Errorf("without the file there are the settings %v and the error %v", s, err)
	}
	s, err := read(`
redpanda:
  admin: {address: 0.0.0.0, port: 9644}
  kafka_api:
  - {address: 0.0.0.0, name: external, port: 9092, authentication_method: none}
  - {address: "::1", name: internal, port: 9093}
  advertised_kafka_api:
  - {address: localhost, name: external, port: 32768}
  - {address: 127.0.0.1, name: internal, port: 9093}
`)
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Resolve(s)
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{
		"listeners":            "EXTERNAL://0.0.0.0:9092,INTERNAL://[::1]:9093",
		"advertised.listeners": "EXTERNAL://localhost:32768,INTERNAL://127.0.0.1:9093",
	} {
		if got := static.String(key); got != want {
			t.Errorf("%s is %s, want %s", key, got, want)
		}
	}
	if _, err := read("redpanda:\n  kafka_api:\n  - {name: external, port: 9092, authentication_method: sasl}\n"); err == nil || !strings.Contains(err.Error(), "external") {
		t.Errorf("a listener with a login gives the error %v, want one that names the listener", err)
	}
}

// describeStart returns the configs and the admin port after "VARIABLES start FLAGS", or the error.
func describeStart(command string) string {
	variables, flags, _ := strings.Cut(command, "start")
	environ, err := RedpandaStart(append(strings.Fields(variables), variable), testenv.Fields(flags), io.Discard)
	if err != nil {
		return err.Error()
	}
	sources, err := Sources(environ, config.Source{}, config.Source{})
	if err != nil {
		return err.Error()
	}
	s, _, err := config.Resolve(sources...)
	if err != nil {
		return err.Error()
	}
	var out strings.Builder
	for _, v := range s.All() {
		fmt.Fprintf(&out, " %s=%s;", v.Name, v.Value)
	}
	r, err := ReadRedpanda(environ, s)
	return fmt.Sprintf("%s %+v %v", &out, r, err)
}

func TestRedpandaStart(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	file := filepath.Join(t.TempDir(), "redpanda.yaml")
	if err := os.WriteFile(file, []byte(`redpanda:
  admin: {address: 127.0.0.1, port: 19644}
  advertised_rpc_api: {address: b, port: 2}
  seed_servers: [{host: {address: a, port: 1}}, {address: b, port: 2}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(filepath.Dir(file), ".bootstrap.yaml"), []byte("auto_create_topics_enabled: false"), 0o600); err != nil {
		t.Fatal(err)
	}
	const (
		start   = "start --kafka-addr in://0.0.0.0:1 "
		secured = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:SASL_PLAINTEXT"
		alone   = " listeners=IN://0.0.0.0:1;"
		seeds   = " controller.quorum.bootstrap.servers="
	)
	for _, x := range [][]string{
		{start, alone, " node.id=1;", "advertised.listeners=IN://localhost:1;", "[0.0.0.0:9644]", "Warnings:[]"},
		{start + "--kafka-addr=out://[::] --overprovisioned --node-id 0", "=IN://0.0.0.0:1,OUT://[::]:9092;", " node.id=0;"},
		{"start --kafka-addr a://:1, b://:2", " listeners=A://:1,B://:2;"},
		{"REDPANDA_ADVERTISE_KAFKA_ADDRESS=a start", "advertised.listeners=PLAINTEXT://a:9092;"},
		{"start --set auto_create_topics_enabled=false", "auto.create.topics.enable=false;", "internal.replaces.redpanda=true;"},
		{"start --config " + file, " auto.create.topics.enable=false;"},
		{"KAFKA_AUTO_CREATE_TOPICS_ENABLE=true start --config " + file, " auto.create.topics.enable=true;"},

		{start + "--rpc-addr 127.0.0.1:0 --advertise-rpc-addr a", ",RPC://a:33145;", "inter.broker.listener.name=RPC;", seeds + ";"},
		{start + `--seeds "a:1" -s b,c`, seeds + "a:1,b:33145,c:33145;", "require.all=true;", ",RPC://:33145;"},
		{"REDPANDA_SEEDS=a " + start, seeds + "a:33145;"},
		{start + "--config " + file, seeds + "a:1,b:2;", ",RPC://b:2;", "offsets.topic.replication.factor=2;", "[127.0.0.1:19644]"},
		{start + "--seeds c --config " + file, seeds + "c:33145;"},
		{start + "--set redpanda.seed_servers=[{address: c, port: 3}] --config " + file, seeds + "c:3;"},
		{"WEIR_CLUSTER_JOIN=b:1 " + start + "--seeds a", seeds + ";", "cluster.join=b:1;"},

		{start + "--rpc-addr " + busy.Addr().String(), alone, "RPC port stays closed"},
		{secured + " " + start + "--rpc-addr 127.0.0.1:0", alone, "would bypass the security"},
		{secured + " " + start + "--seeds a", "cannot open the RPC port", "add RPC:SASL_PLAINTEXT"},
		{secured + ",RPC:SASL_PLAINTEXT " + start + "--seeds a", "map=IN:SASL_PLAINTEXT,RPC:SASL_PLAINTEXT;", seeds + "a:33145;"},
		{start + "--seeds a --set redpanda.rpc_server_tls.enabled=true", "cannot open the RPC port", "rpc_server_tls"},
		{start + "--set redpanda.admin_api_tls=[{enabled: true}]", "AdminAddresses:[]", "admin_api_tls"},
		{start + "--set redpanda.admin_api_require_auth=true", "AdminRequiresAuth:true"},
	} {
		got := describeStart(x[0])
		for _, want := range x[1:] {
			if !strings.Contains(got, want) {
				t.Errorf("%s: no %q in ...%s", x[0], want, got[max(0, len(got)-300):])
			}
		}
	}
	if _, err := RedpandaStart(nil, nil, io.Discard); err == nil {
		t.Error("redpanda start works outside the image, where requests for security are not checked")
	}
}

// A container that is configured as Kafka gets no admin port.
func TestAdminPortWithoutRedpandaCommand(t *testing.T) {
	for given, want := range map[string]bool{"HOME=/": true, "KAFKA_NODE_ID=2": false, "ADVERTISED_HOST=a": false} {
		s, _ := settings(t, given)
		if r, err := ReadRedpanda([]string{variable, given}, s); err != nil || (r != nil) != want {
			t.Errorf("%s: got %v, %v", given, r, err)
		}
	}
}

// lateFS gets the content of redpanda.yaml at a time.
type lateFS struct {
	files fstest.MapFS
	at    time.Time
}

func (l lateFS) Open(name string) (fs.File, error) {
	if !time.Now().Before(l.at) {
		l.files[redpandas[1:]] = &fstest.MapFile{Data: []byte("redpanda:")}
	}
	return l.files.Open(name)
}

func TestAwaitRedpandaFile(t *testing.T) {
	const script, bootstrap = "testcontainers_start.sh", "etc/redpanda/.bootstrap.yaml"
	for _, x := range []struct {
		files      []string
		late, want time.Duration
	}{
		{[]string{script, bootstrap}, time.Second, time.Second},
		{[]string{script, bootstrap}, time.Hour, lateFileTimeout},
		{[]string{script}, time.Hour, 0},
		{[]string{bootstrap}, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			start, files := time.Now(), fstest.MapFS{redpandas[1:]: {}}
			for _, name := range x.files {
				files[name] = &fstest.MapFile{Data: []byte("#")}
			}
			var warnings strings.Builder
			awaitRedpandaFile(lateFS{files, start.Add(x.late)}, &warnings)
			if got := time.Since(start).Round(time.Second); got != x.want || (warnings.Len() > 0) != (got == lateFileTimeout) {
				t.Errorf("%+v: waited for %s, with the warning %q", x, got, &warnings)
			}
		})
	}
}
