package login

import (
	"errors"
	"testing"
)

// TestFindPassword logs in users of PLAIN and of SCRAM with their names and passwords.
func TestFindPassword(t *testing.T) {
	const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule required " +
		`username="ada" password="hush";`
	x, _, err := open(t, "", "listeners=SASL_PLAINTEXT://127.0.0.1:1 "+
		"security.inter.broker.protocol=SASL_PLAINTEXT "+
		"sasl.mechanism.inter.broker.protocol=PLAIN sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+plainModule,
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config="+scramModule)
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	l := x.Listener("SASL_PLAINTEXT")
	for _, user := range []string{"u", "ada"} {
		who, _, err := l.FindPassword(t.Context(), user, "hush")
		if err != nil || who.Name != user {
			t.Errorf("%s cannot log in: %v, %v", user, who, err)
		}
		for _, wrong := range []string{"", "Hush", "hush\x00hush"} {
			if who, _, err := l.FindPassword(t.Context(), user, wrong); !errors.Is(err, ErrPassword) || who != nil {
				t.Errorf("%s logs in with %q: %v, %v", user, wrong, who, err)
			}
		}
	}
	if _, _, err := l.FindPassword(t.Context(), "nobody", "hush"); !errors.Is(err, ErrPassword) {
		t.Errorf("an unknown user gets %v", err)
	}
}
