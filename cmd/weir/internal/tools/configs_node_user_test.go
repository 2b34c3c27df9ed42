package tools

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

// Whoever sets a new password for the user of the brokers learns that the brokers need it too.
func TestPasswordOfTheBrokers(t *testing.T) {
	const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="hush";`
	b := brokertest.Start(t, brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("security.inter.broker.protocol", "SASL_PLAINTEXT"),
		brokertest.Set("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
		brokertest.Set("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512"),
		brokertest.Set("listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config", login))
	file := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n" +
		"sasl.jaas.config=" + login + "\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, user := range []string{"ada", "admin"} { // afterwards, admin needs the new password
		var out, errs buffer
		code := runConfigs(t.Context(), []string{"--bootstrap-server", b.Addr(), "--command-config", file, "--alter",
			"--entity-type", "users", "--entity-name", user, "--add-config", "SCRAM-SHA-512=[password=new]"},
			Streams{Out: &out, Err: &errs})
		if code != 0 {
			t.Fatalf("%s: exit code %d\n%s", user, code, errs.String())
		}
		if told := strings.Contains(errs.String(), "the brokers authenticate to each other as user admin"); told != (user == "admin") {
			t.Errorf("a new password for %s: the command says %q", user, errs.String())
		}
	}
}
