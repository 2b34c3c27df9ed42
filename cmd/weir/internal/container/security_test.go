package container

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/config"
	"weir/internal/testkit/testenv"
)

// describeSecurity returns the error of a container's start, or else the configs of its HTTP services that
// come from Redpanda's.
func describeSecurity(environ ...string) string {
	sources, err := Sources(append(environ, variable), config.Source{}, config.Source{})
	if err != nil {
		return "error: " + err.Error()
	}
	s, _, err := config.Resolve(sources...)
	if err != nil {
		return "error: " + err.Error()
	}
	var found []string
	for _, v := range s.All() {
		if strings.HasPrefix(v.Origin, "Redpanda") {
			found = append(found, v.Name)
		}
	}
	return strings.Join(found, " ")
}

func checkSecurity(t *testing.T, given, got, want string) {
	t.Helper()
	if (got == "") != (want == "") || !strings.Contains(got, want) || strings.HasPrefix(got, "error") != strings.Contains(want, "=") {
		t.Errorf("%s: got %q, want %q", given, got, want)
	}
}

// Security of the Kafka listeners in Redpanda's files prevents the start, that of an HTTP service is left
// to that service, and that of other ports is ignored.
func TestRedpandaFilesWithSecurity(t *testing.T) {
	const node, cluster = "redpanda.yaml", ".bootstrap.yaml"
	for _, x := range []struct{ file, text, want string }{
		{node, "redpanda: {enable_sasl: true}", "enable_sasl=true"},
		{node, "redpanda: {kafka_api_tls: [{name: a, enabled: false}, {name: b, enabled: true}]}", "kafka_api_tls.enabled=true"},
		{node, "redpanda: {kafka_api_tls: {enabled: true}}", "kafka_api_tls.enabled=true"},
		{node, "redpanda: {kafka_api: [{authentication_method: mtls_identity}]}", "authentication_method=mtls_identity"},
		{cluster, "kafka_enable_authorization: true", "kafka_enable_authorization=true"},
		{node, "schema_registry: {schema_registry_api: [{authentication_method: http_basic}]}",
			"schema.registry.schema_registry.schema_registry_api.authentication_method"},
		{node, "pandaproxy: {pandaproxy_api_tls: [{enabled: true}]}", "rest.pandaproxy.pandaproxy_api_tls.enabled"},
		{node, "redpanda: {enable_sasl: false, kafka_api_tls: [{enabled: false, require_client_auth: true}], " +
			"admin_api_tls: [{enabled: true}], rpc_server_tls: {enabled: true}}\n" +
			"schema_registry: {schema_registry_api: [{authentication_method: none}], schema_registry_api_tls: []}", ""},
		{cluster, "superusers: [admin]\nadmin_api_require_auth: true\nkafka_enable_authorization:", ""},
		{cluster, "", ""},
		{cluster, "log_segment_size: 1\nlog_segment_size: 2", ""},
		{node, "rpk: {overprovisioned: true, overprovisioned: true}", ""},
		{cluster, "enable_sasl: false\nenable_sasl: true", "enable_sasl=true"},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, x.file), []byte(x.text), 0o600); err != nil {
			t.Fatal(err)
		}
		checkSecurity(t, x.text, describeSecurity(redpandaConfig+"="+filepath.Join(dir, node)), x.want)
	}
}

// The same holds for the flags of redpanda start, which the image's rpk passes on.
func TestRedpandaFlagsWithSecurity(t *testing.T) {
	file := filepath.Join(t.TempDir(), "own.yaml")
	if err := os.WriteFile(file, []byte("redpanda: {enable_sasl: true}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for flags, want := range map[string]string{
		"--set redpanda.enable_sasl=true --set redpanda.superusers=['a']": "enable_sasl=true",
		"--set=enable_sasl=true":          "enable_sasl=true",
		"--set redpanda.enable_sasl true": "enable_sasl=true",
		"--set redpanda.kafka_api[0].authentication_method=sasl --set redpanda.kafka_api[1].authentication_method=none": "method=sasl",
		"--set redpanda.kafka_api_tls=[{name: a, enabled: true}] --smp 1":                                               "enabled=true",
		"--set redpanda.kafka_api_tls=[{":                                         "enabled=true",
		"--config " + file:                                                        "enable_sasl=true",
		"--config " + file + " --set redpanda.enable_sasl=false":                  "",
		"--set pandaproxy.pandaproxy_api[0].authentication_method=http_basic":     "rest.pandaproxy.pandaproxy_api.authentication_method",
		"--set redpanda.admin_api_require_auth=true --set redpanda.superusers=[a": "",

		`--set "redpanda.enable_sasl=true"`:       "enable_sasl=true",
		"--kafka-addr a://:9092|sasl":             "method=sasl",
		"--schema-registry-addr :8081|http_basic": "schema_registry_api.authentication_method",
	} {
		environ, err := RedpandaStart([]string{variable}, testenv.Fields(flags), io.Discard)
		if err != nil {
			checkSecurity(t, flags, "error: "+err.Error(), want)
			continue
		}
		checkSecurity(t, flags, describeSecurity(environ...), want)
	}
}

// The variables of Kafka's images secure the listeners of --kafka-addr, as the error for enable_sasl advises.
func TestRedpandaFlagsKeepProtocols(t *testing.T) {
	for environ, want := range map[string]string{
		"":                                  "IN:PLAINTEXT,OUT:PLAINTEXT\n",
		"KAFKA_LISTENERS=PLAINTEXT://:9092": "IN:PLAINTEXT,OUT:PLAINTEXT\n",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=MAIN:SSL,out:SASL_SSL,A:SSL":     "IN:PLAINTEXT,OUT:SASL_SSL\n",
		"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=IN:SSL":                      "IN:SSL,OUT:PLAINTEXT\n",
		"KAFKA_LISTENERS=SASL_PLAINTEXT://:9092":                               "remove --kafka-addr",
		"KAFKA_LISTENERS=A://:9092 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:SSL": "remove --kafka-addr",
	} {
		got, err := RedpandaStart(append(strings.Fields(environ), variable), []string{"--kafka-addr", "in://:29092,out://:9092"}, io.Discard)
		if out := fmt.Sprint(parse(got)["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"], "\n", err); !strings.Contains(out, want) {
			t.Errorf("%s: got %q, want %q", environ, out, want)
		}
	}
}

// Bitnami's variables for client certificates apply, whichever variables specify the stores.
func TestClientAuthWithoutBitnamiStores(t *testing.T) {
	s, _ := settings(t, "KAFKA_CFG_SSL_KEYSTORE_LOCATION=/a.jks", "KAFKA_TLS_CLIENT_AUTH=required", "KAFKA_TLS_EXTERNAL_CLIENT_AUTH=requested")
	if all, own := s.String("ssl.client.auth"), s.Other("listener.name.external.ssl.client.auth"); all != "required" || own != "requested" {
		t.Errorf("ssl.client.auth is %q, and %q for the listener", all, own)
	}
}

// The image adds no open listener beside a secured one whose name is PLAINTEXT.
func TestNoOpenListenerIsAdded(t *testing.T) {
	const secured = "PLAINTEXT:SASL_PLAINTEXT"
	s, _ := settings(t, "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="+secured)
	if got := s.String(protocols); got != secured {
		t.Errorf("for a published port, the protocols are %s", got)
	}
	network := &net.IPNet{IP: net.IPv4(172, 18, 0, 2).To4(), Mask: net.CIDRMask(16, 32)}
	if added := reachable([]*net.IPNet{network}, []config.Source{config.FromMap("test", map[string]string{protocols: secured})}); !added.Empty() {
		t.Errorf("for a network, the image adds %v", added)
	}
}
