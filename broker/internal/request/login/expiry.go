package login

import (
	"context"
	"crypto/x509"
	"maps"
	"slices"
	"time"

	"weir/broker/metrics"
	"weir/internal/sys/steady"
	"weir/security"
)

const (
	expiryWarning = 30 * 24 * time.Hour // how long before a certificate expires the log warns
	expiryCheck   = 24 * time.Hour
)

// expiring returns, by listener name, the certificate of its key store that expires first. That
// includes the key store for a listener that only other nodes have.
func (x *Logins) expiring() map[string]*x509.Certificate {
	stores := map[string]*security.SSL{}
	maps.Copy(stores, x.clientStores)
	for name, l := range x.listeners {
		if l.ssl != nil {
			stores[name] = l.ssl
		}
	}
	all := map[string]*x509.Certificate{}
	for name, ssl := range stores {
		if c := ssl.FirstToExpire(); c != nil {
			all[name] = c
		}
	}
	return all
}

// WarnOfExpiry logs certificates that expire soon, once a day and when they expire, until ctx is
// done. It returns immediately if the node has no certificate.
func (x *Logins) WarnOfExpiry(ctx context.Context) {
	for {
		all, pause := x.expiring(), expiryCheck
		for name, c := range all {
			left := c.NotAfter.Sub(x.cfg.Now())
			if left > expiryWarning {
				continue
			}
			what := "a certificate has expired"
			if left >= 0 {
				what, pause = "a certificate expires soon", min(pause, left+time.Second)
			}
			x.cfg.Log.Warn(what+"; replace the key store, or new connections will fail", "listener", name,
				"subject", c.Subject.String(), "expires", c.NotAfter.UTC().Format(time.RFC3339))
		}
		if len(all) == 0 || steady.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// Measure adds the expiry of the listeners' certificates to a snapshot.
func (x *Logins) Measure(s *metrics.Snapshot) {
	all := x.expiring()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		s.Certificates = append(s.Certificates, metrics.Certificate{Listener: name, Expires: all[name].NotAfter})
	}
}
