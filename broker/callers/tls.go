package callers

import (
	"crypto/tls"
)

// TLS returns the configuration of an HTTPS port. own comes from security.SSL.Server. If isInherited,
// it has the static configs of Policy.TLSListener, and the running listener replaces it, because
// dynamic configs can change its stores.
//
// Unless its own configs say otherwise, the port only asks for a client certificate, so that health
// checks need none. Authenticate verifies it.
func (a *Authenticator) TLS(own *tls.Config, isInherited bool) *tls.Config {
	return &tls.Config{MinVersion: own.MinVersion, GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		policy, n, from := a.Policy(), a.node(), own
		if isInherited && n != nil {
			from = n.Logins().Listener(policy.TLSListener()).TLS()
		}
		c, err := from.GetConfigForClient(hello)
		if err != nil {
			return nil, err
		}
		c = c.Clone()
		if isInherited || c.ClientAuth == tls.NoClientCert {
			c.ClientAuth = tls.NoClientCert
			for _, r := range policy.followed {
				if !r.Certificate && !r.NeedsCertificate {
					continue
				}
				c.ClientAuth = tls.RequestClientCert
				if !isInherited || r.Name != policy.TLSListener() {
					c.ClientCAs = nil // clients would withhold the certificates of other CAs
				}
			}
		}
		c.SessionTicketsDisabled = c.ClientAuth != tls.NoClientCert // see security.SSL
		return c, nil
	}}
}
