package ephemeral

import (
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strings"

	"weir/cmd/weir/internal/certificate"
	"weir/config"
)

// user is the SASL user of a secured broker and its clients.
const user = "test"

const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule required;"

// Secured has the settings of a broker with --secure and of its clients. The zero value stands for a
// broker without it.
type Secured struct {
	Broker   map[string]string `json:"-"`
	Security map[string]string `json:"security,omitempty"`
	// Clients has the settings in the vocabularies of Java and librdkafka.
	Clients map[string]map[string]string `json:"client_config,omitempty"`
}

// Secure returns the settings for a mode of --secure, and writes the certificates to the directory. The
// user is in the settings and not in the metadata, so that it survives a reset.
func (d *Directory) Secure(mode string, hasAuthorizer bool) (Secured, error) {
	protocol := map[string]string{"sasl": "SASL_PLAINTEXT", "tls": "SSL", "both": "SASL_SSL"}[mode]
	if protocol == "" {
		return Secured{}, fmt.Errorf("--secure %s is not valid: use sasl, tls or both", mode)
	}
	broker := map[string]string{"listeners": protocol + "://127.0.0.1:0", "security.inter.broker.protocol": protocol}
	plain := map[string]string{"protocol": protocol}
	java := map[string]string{"security.protocol": protocol}
	librdkafka := map[string]string{"security.protocol": protocol}
	if mode != "tls" {
		password := rand.Text()
		login := fmt.Sprintf("org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q",
			user, password)
		broker["sasl.enabled.mechanisms"] = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
		broker["sasl.mechanism.inter.broker.protocol"] = "PLAIN"
		listener := "listener.name." + strings.ToLower(protocol)
		broker[listener+".plain.sasl.jaas.config"] = fmt.Sprintf("%s user_%s=%q;", login, user, password)
		broker[listener+".scram-sha-256.sasl.jaas.config"] = scramModule
		broker[listener+".scram-sha-512.sasl.jaas.config"] = scramModule
		if hasAuthorizer {
			broker["super.users"] = "User:" + user
		}
		plain["mechanism"], plain["username"], plain["password"] = "PLAIN", user, password
		java["sasl.mechanism"], java["sasl.jaas.config"] = "PLAIN", login+";"
		librdkafka["sasl.mechanism"], librdkafka["sasl.username"], librdkafka["sasl.password"] = "PLAIN", user, password
	}
	if mode != "sasl" {
		files, err := certificate.Write(filepath.Join(d.path, "certs"), []string{"localhost", "127.0.0.1", "::1"}, nil)
		if err != nil {
			return Secured{}, fmt.Errorf("--secure %s: cannot write the certificates: %w", mode, err)
		}
		authority, store := files[0].Path, files[1].Path
		broker["ssl.keystore.type"], broker["ssl.keystore.location"] = "PEM", store
		broker["ssl.truststore.type"], broker["ssl.truststore.location"] = "PEM", authority
		plain["ca_file"] = authority
		java["ssl.truststore.type"], java["ssl.truststore.location"] = "PEM", authority
		librdkafka["ssl.ca.location"] = authority
	}
	return Secured{broker, plain, map[string]map[string]string{"java": java, "librdkafka": librdkafka}}, nil
}

// Check returns an error if other settings have changed the listener that the clients' settings are for.
func (s Secured) Check(settings *config.Static) error {
	want := s.Security["protocol"]
	if want == "" {
		return nil
	}
	all, err := config.Listeners(settings)
	if err == nil && all[0].Name != want {
		return fmt.Errorf("with --secure, the first listener must be %s, but it is %s (from %s)", want,
			all[0].Name, settings.Origin("listeners"))
	}
	return err
}
