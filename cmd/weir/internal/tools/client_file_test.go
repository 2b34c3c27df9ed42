package tools

import (
	"os"
	"path/filepath"
	"testing"
)

// As in Kafka, an unset variable stays, and librdkafka's configs have no effect.
func TestClientFileHasKafkasRules(t *testing.T) {
	t.Setenv("TEST_SET", "a")
	file := filepath.Join(t.TempDir(), "client.properties")
	err := os.WriteFile(file, []byte(`config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
security.protocol=SASL_SSL
sasl.mechanism=PLAIN
sasl.username=${env:TEST_SET}
sasl.password=${env:TEST_UNSET}`), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	p, err := loadClient(file)
	if err != nil || p["sasl.username"] != "a" || p["sasl.password"] != "${env:TEST_UNSET}" || p["sasl.jaas.config"] != "" {
		t.Errorf("got %q, %v", p, err)
	}
}
