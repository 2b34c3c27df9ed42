package web

import (
	"log/slog"
	"strings"

	"weir/security"
)

// OpenSSL reads the stores that Kafka's ssl.* configs specify for a service, and logs their problems.
// Changed files are reloaded. The result's Server method returns a value for Config.TLS.
func OpenSSL(service string, get security.Setting, log *slog.Logger) (*security.SSL, error) {
	ssl, err := security.NewServerSSL(get)
	if err != nil {
		return nil, err
	}
	ssl.Reloaded = func(err error) {
		if err != nil {
			log.Warn("cannot load the changed key store or trust store of "+service+"; the previous one stays in use",
				"error", err.Error())
		}
	}
	for _, note := range ssl.Notes() {
		log.Warn(note)
	}
	return ssl, nil
}

// WarnIfUnverified warns if a port's ssl.* configs require client certificates, but it has addresses
// without TLS.
func WarnIfUnverified(log *slog.Logger, get security.Setting, plain []string) {
	if asks, _ := get("ssl.client.auth"); strings.EqualFold(asks, "required") && len(plain) > 0 {
		log.Warn("ssl.client.authentication=REQUIRED does not protect addresses without TLS: use only https addresses",
			"address", strings.Join(plain, ","))
	}
}
