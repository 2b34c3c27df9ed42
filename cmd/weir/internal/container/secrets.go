package container

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/text/textfile"
)

// secretsDir is the directory in which the images of Confluent and Apache expect key stores and
// their passwords.
const secretsDir = "/etc/kafka/secrets"

var secretFiles = [...]struct{ variable, key string }{
	{"KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"},
	{"KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"},
	{"KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"},
	{"KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"},
	{"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"},
}

// secrets translates variables that specify files with key stores and passwords. Without a TLS
// listener, a password file may be missing, as in the original images. A store's location is always
// kept, so that nothing falls back to the system's certificate authorities.
func (v variables) secrets(dir string, given []config.Source) ([]config.Source, error) {
	var all []config.Source
	for _, f := range secretFiles {
		if v[f.variable] == "" {
			continue
		}
		setting := filepath.Join(dir, v[f.variable])
		if strings.HasSuffix(f.key, ".password") {
			text, err := textfile.ReadSecret(setting)
			if errors.Is(err, fs.ErrNotExist) && !hasTLSListener(given) {
				all = append(all, config.Source{}.WithWarning(config.Warning{
					Text: fmt.Sprintf("%s is ignored: %s does not exist, and no listener uses TLS", f.variable, setting)}))
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("%s=%s: %w", f.variable, v[f.variable], err)
			}
			setting = text
		}
		if setting != "" {
			all = append(all, config.FromMap(f.variable, map[string]string{f.key: setting}))
		}
	}
	return all, nil
}

func hasTLSListener(given []config.Source) bool {
	isTLS := map[string]bool{"SSL": true, "SASL_SSL": true}
	for _, item := range config.SplitList(strings.ToUpper(value(given, protocols))) {
		name, protocol, _ := strings.Cut(item, ":")
		isTLS[strings.TrimSpace(name)] = strings.HasSuffix(protocol, "SSL")
	}
	listeners, _ := config.ParseEndpoints(value(given, "listeners")) // config.Resolve reports the error
	return slices.ContainsFunc(listeners, func(e config.Endpoint) bool { return isTLS[e.Name] })
}
