package login

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/security"
	"weir/security/jaas"
	"weir/security/sasl"
)

// Listener holds the rules by which one secured listener authenticates clients. It is safe for
// concurrent use.
type Listener struct {
	logins   *Logins
	endpoint config.Listener

	// MaxReceive is the largest request of a client that has not logged in yet, in bytes.
	MaxReceive int
	// FailureDelay is the delay before the broker answers a failed login.
	FailureDelay time.Duration

	ssl   *security.SSL // nil without TLS
	tls   *tls.Config
	names *security.PrincipalMapper
	sasl  atomic.Pointer[mechanisms] // nil without SASL

	sslRead atomic.Pointer[lookups] // nil without TLS
}

// Anonymous is the principal of clients that are not authenticated.
const Anonymous = "User:ANONYMOUS"

func (x *Logins) open(ctx context.Context, e config.Listener) (*Listener, error) {
	layers := &config.Layers{Static: x.cfg.Settings}
	l := &Listener{
		logins: x, endpoint: e, MaxReceive: maxReceive(layers, e.Name),
		FailureDelay: x.cfg.Settings.Duration("connection.failed.authentication.delay.ms"),
	}
	if e.Protocol == config.SSL || e.Protocol == config.SASLSSL {
		if err := l.openTLS(layers); err != nil {
			return nil, err
		}
	}
	if usesSASL(e.Protocol) {
		m, err := l.openMechanisms(ctx, layers, nil)
		if err != nil {
			return nil, err
		}
		l.sasl.Store(m)
	}
	return l, nil
}

// maxReceive returns sasl.server.max.receive.size, which can differ between listeners.
func maxReceive(layers *config.Layers, listener string) int {
	text, _ := layers.ForListener(listener)("sasl.server.max.receive.size")
	n, _ := strconv.Atoi(text) // the configuration has checked it
	return n
}

func (l *Listener) openTLS(layers *config.Layers) error {
	get := l.sslSettings(layers)
	read := lookups{}
	var err error
	if l.ssl, err = security.NewServerSSL(read.record(get)); err != nil {
		return err
	}
	l.rememberSettings(read)
	log := l.logins.cfg.Log.With("listener", l.endpoint.Name)
	if l.tls, err = l.ssl.Server(); err != nil {
		if l.servesNodes() {
			return err
		}
		log.Warn("this listener admits no client", "error", err.Error())
		l.tls = &tls.Config{MinVersion: tls.VersionTLS12} // without a certificate, every handshake fails
	}
	rules, _ := get("ssl.principal.mapping.rules")
	if l.names, err = security.NewPrincipalMapper(rules); err != nil {
		return err
	}
	l.warnOfStores()
	l.ssl.Reloaded = func(err error) {
		if err != nil {
			log.Warn("cannot load the changed key store or trust store; the previous one stays in use",
				"error", err.Error())
			return
		}
		log.Info("reloaded the key store or trust store")
		l.warnOfStores()
	}
	return nil
}

func (l *Listener) warnOfStores() {
	for _, note := range l.ssl.Notes() {
		l.logins.cfg.Log.Warn(note, "listener", l.endpoint.Name)
	}
}

// servesNodes reports whether the cluster depends on the listener. As in Kafka, a node starts even
// if its other listeners admit nobody.
func (l *Listener) servesNodes() bool { return l.endpoint.InterBroker || l.endpoint.Controller }

// rememberSettings remembers which TLS settings were read. It copies them, because ssl looks them
// up again, and so changes read, when a file has changed.
func (l *Listener) rememberSettings(read lookups) {
	read = maps.Clone(read)
	l.sslRead.Store(&read)
}

// sslSettings looks up TLS settings. As in Kafka, ssl.client.auth without the prefix of the
// listener does not apply to SASL_SSL (KIP-684).
func (l *Listener) sslSettings(layers *config.Layers) security.Setting {
	get := layers.ForListener(l.endpoint.Name)
	const clientAuth = "ssl.client.auth"
	if l.endpoint.Protocol != config.SASLSSL || layers.SetFor(l.endpoint.Name, clientAuth) {
		return get
	}
	return func(name string) (string, bool) {
		if name == clientAuth {
			return "none", true
		}
		return get(name)
	}
}

// check returns an error if altered TLS settings are invalid.
func (l *Listener) check(layers *config.Layers) error {
	if m := l.sasl.Load(); m != nil && slices.Contains(m.names, sasl.OAuthBearer) {
		if err := (&reader{l, layers.ForListener(l.endpoint.Name)}).checkValidator(jaas.Module{}); err != nil {
			return err
		}
	}
	if l.ssl == nil {
		return nil
	}
	if get := l.sslSettings(layers); l.sslRead.Load().changed(get) {
		return l.ssl.Check(get)
	}
	return nil
}

// alterTLS applies the TLS settings if a setting that the listener uses has changed.
func (l *Listener) alterTLS(layers *config.Layers) error {
	if l.ssl == nil {
		return nil
	}
	get := l.sslSettings(layers)
	if !l.sslRead.Load().changed(get) {
		return nil
	}
	read := lookups{}
	if err := l.ssl.Alter(read.record(get)); err != nil {
		return err
	}
	l.rememberSettings(read)
	l.logins.cfg.Log.Info("applied the updated TLS configuration", "listener", l.endpoint.Name)
	l.warnOfStores()
	return nil
}

// alterSASL does the same for the SASL settings. It may wait for the keys of a token issuer.
func (l *Listener) alterSASL(layers *config.Layers) error {
	old := l.sasl.Load()
	if old == nil || !old.read.changed(layers.ForListener(l.endpoint.Name)) {
		return nil
	}
	m, err := l.openMechanisms(context.Background(), layers, old)
	if err != nil {
		return err
	}
	l.sasl.Store(m)
	old.close(m)
	return nil
}

func (l *Listener) close() {
	if m := l.sasl.Load(); m != nil {
		m.close(nil)
	}
}

// TLS returns the TLS configuration for clients, or nil if the listener has no TLS. The
// configuration always uses the latest certificates and settings.
func (l *Listener) TLS() *tls.Config { return l.tls }

// Principal returns the principal for the certificate that a client has presented. Clients without
// a certificate are anonymous.
func (l *Listener) Principal(shown []*x509.Certificate) (string, error) {
	if len(shown) == 0 {
		return Anonymous, nil
	}
	name, err := security.DistinguishedName(shown[0].RawSubject)
	if err != nil {
		return "", err
	}
	if name, err = l.names.Name(name); err != nil {
		return "", err
	}
	return "User:" + name, nil
}

// Protocol returns the security protocol of the listener.
func (l *Listener) Protocol() config.Protocol { return l.endpoint.Protocol }

// HasSASL reports whether clients must log in with SASL.
func (l *Listener) HasSASL() bool { return l.sasl.Load() != nil }

// Mechanisms returns the SASL mechanisms that clients may use.
func (l *Listener) Mechanisms() []string { return l.sasl.Load().names }

// Begin starts a login. It returns nil for a mechanism that is not enabled. Other nodes can always
// log in as processes that the cluster knows.
func (l *Listener) Begin(mechanism string) sasl.Exchange {
	if mechanism == processMechanism {
		return &processExchange{process: l.logins.process}
	}
	m := l.sasl.Load()
	i := slices.Index(m.names, mechanism)
	if i < 0 {
		return nil
	}
	return m.all[i].begin()
}

// LifetimeMs returns how long a login is valid, in milliseconds. It is the shorter of
// connections.max.reauth.ms and the rest of the credential's lifetime, but at most
// config.MaxDuration: clients convert it to nanoseconds. If neither applies, limited is false.
func (l *Listener) LifetimeMs(
	mechanism string, who *sasl.Identity, nowMs int64,
) (ms int64, limited bool) {
	m := l.sasl.Load()
	if i := slices.Index(m.names, mechanism); i >= 0 && m.all[i].reauthMs > 0 {
		ms = m.all[i].reauthMs
		limited = true
	}
	if left := max(who.ExpiresMs-nowMs, 0); who.ExpiresMs > 0 && (!limited || left < ms) {
		ms = left
		limited = true
	}
	return min(ms, config.MaxDuration.Milliseconds()), limited
}

// lookups records the settings that were read, with their values, which include secrets.
type lookups map[string]looked

type looked struct {
	value string
	ok    bool
}

// record returns a function like get that also records each lookup.
func (r lookups) record(get func(string) (string, bool)) func(string) (string, bool) {
	return func(name string) (string, bool) {
		v, ok := get(name)
		r[name] = looked{v, ok}
		return v, ok
	}
}

// changed reports whether get now returns a different value for any recorded setting.
func (r lookups) changed(get func(string) (string, bool)) bool {
	for name, old := range r {
		if v, ok := get(name); v != old.value || ok != old.ok {
			return true
		}
	}
	return false
}

// String hides the values.
func (r lookups) String() string { return fmt.Sprintf("%d settings", len(r)) }

// GoString hides the values.
func (r lookups) GoString() string { return r.String() }

// splitList splits a setting of type list.
func splitList(text string) []string {
	var out []string
	for _, s := range strings.Split(text, ",") {
		if s = strings.TrimSpace(s); s != "" && !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}
