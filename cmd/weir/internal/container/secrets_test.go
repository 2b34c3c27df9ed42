package container

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"weir/config"
)

func TestMissingPasswordFile(t *testing.T) {
	with := func(listener string) []string {
		return []string{variable, "KAFKA_SSL_KEYSTORE_FILENAME=absent.jks", "KAFKA_SSL_KEYSTORE_CREDENTIALS=absent",
			"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,SSL:SSL,HOST:SASL_SSL",
			"KAFKA_ADVERTISED_LISTENERS=" + listener + "://localhost:9092"}
	}
	if _, warnings := settings(t, with("PLAINTEXT")...); !strings.Contains(fmt.Sprint(warnings), "CREDENTIALS is ignored") {
		t.Errorf("no warning names the variable: %v", warnings)
	}
	for _, listener := range []string{"SSL", "HOST"} {
		if _, err := Sources(with(listener), config.Source{}, config.Source{}); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("listener %s: got %v, want an error about the file", listener, err)
		}
	}
}
