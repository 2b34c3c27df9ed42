package security

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"weir/security/keystore"
)

// TLSFiles names the PEM files for one side of a TLS connection.
type TLSFiles struct {
	Cert, Key string // the certificate that this side presents; optional for clients
	// CA contains the authorities that sign the certificates of the other side. If it is empty,
	// a client trusts the system's authorities, and a server requests no client certificates.
	CA string
	// Password decrypts the key. It is ignored if the key is not encrypted.
	Password string

	// ServerName is the name that the certificate of a server must have. If it is empty, the
	// certificate must be valid for the host that a client connects to.
	ServerName string
	// Client, if set, has a Kafka client's ssl.* configs. Cert takes precedence over their key store, and
	// CA over their trust store. They can disable host name verification only without CA and ServerName.
	Client Setting

	// CertificateOptional lets clients connect without a certificate. One that they present must
	// still be signed by CA.
	CertificateOptional bool
	// RevocationLists name files with the client certificates that are no longer valid, in PEM or
	// DER. Each certificate of a chain, up to the highest authority in CA, must be covered by a
	// list that has not expired.
	RevocationLists []string
}

// TLS holds certificates that can be reloaded. Its configurations always use the latest ones.
type TLS struct {
	files  TLSFiles
	latest atomic.Pointer[loadedFiles]
}

type loadedFiles struct {
	cert *tls.Certificate // may be nil
	ca   *x509.CertPool   // may be nil

	trusted []*x509.Certificate // those in ca
	revoked revocationLists
	notes   []string

	client *sslState // nil without TLSFiles.Client
}

// LoadTLS reads the files. Errors name the file.
func LoadTLS(f TLSFiles) (*TLS, error) {
	t := &TLS{files: f}
	return t, t.Reload()
}

// Reload reads the files again. If one of them is invalid, the previous certificates stay in use.
func (t *TLS) Reload() error {
	var l loadedFiles
	if (t.files.Cert == "") != (t.files.Key == "") {
		return errors.New("a certificate and its key must be set together")
	}
	if t.files.Cert != "" {
		cert, notes, err := readPair(t.files)
		if err != nil {
			return fmt.Errorf("certificate %s, key %s: %w", t.files.Cert, t.files.Key, err)
		}
		l.cert = cert
		l.addNotes(t.files.Cert, notes)
	}
	if t.files.CA == "" && (t.files.CertificateOptional || len(t.files.RevocationLists) > 0) {
		return errors.New("client certificates can be verified only with ca, a file with their CA certificates")
	}
	if t.files.CA != "" {
		pem, err := os.ReadFile(t.files.CA)
		if err != nil {
			return err
		}
		trusted, notes, err := keystore.PEMTrusted(pem)
		if err != nil {
			return fmt.Errorf("%s: %w", t.files.CA, err)
		}
		l.addNotes(t.files.CA, notes)
		l.trusted = trusted
		l.ca = x509.NewCertPool()
		for _, c := range trusted {
			l.ca.AddCert(c)
		}
		if len(t.files.RevocationLists) > 0 {
			if l.revoked, err = readRevocationLists(t.files.RevocationLists); err != nil {
				return err
			}
			l.notes = append(l.notes, l.revoked.notes(trusted, time.Now())...)
		}
	}
	if t.files.Client != nil {
		var err error
		if l.client, err = readSSL(t.files.clientSetting); err != nil {
			return err
		}
		l.notes = append(l.notes, l.client.notes...)
	}
	t.latest.Store(&l)
	return nil
}

// clientSetting looks up Client without the configs that other fields replace, so that a store that
// is not used need not exist.
func (f TLSFiles) clientSetting(name string) (string, bool) {
	switch {
	case f.Cert != "" && strings.HasPrefix(name, "ssl.key"),
		f.CA != "" && strings.HasPrefix(name, "ssl.truststore."),
		f.CA+f.ServerName != "" && name == "ssl.endpoint.identification.algorithm",
		name == "ssl.client.auth": // of servers
		return "", false
	}
	return f.Client(name)
}

func (l *loadedFiles) addNotes(file string, notes []string) {
	for _, n := range notes {
		l.notes = append(l.notes, file+": "+n)
	}
}

// readPair reads a certificate and its key.
func readPair(f TLSFiles) (cert *tls.Certificate, notes []string, err error) {
	chain, err := os.ReadFile(f.Cert)
	if err != nil {
		return nil, nil, err
	}
	key, err := os.ReadFile(f.Key)
	if err != nil {
		return nil, nil, err
	}
	keys, notes, err := keystore.PEMKeys(key, chain, f.Password)
	switch {
	case errors.Is(err, keystore.ErrEncrypted):
		return nil, nil, errors.New("the private key is encrypted, and its password is not set")
	case errors.Is(err, keystore.ErrPassword):
		return nil, nil, errors.New("the private key cannot be decrypted: its password is wrong")
	case err != nil:
		return nil, nil, err
	}
	return &keys[0], notes, nil
}

// Notes returns the certificates that cannot be used, although others can, and what is wrong with
// those that other programs may refuse.
func (t *TLS) Notes() []string { return t.latest.Load().notes }

// Server returns the configuration for a server. If CA is set, clients must present a certificate
// that it has signed, unless CertificateOptional is set.
func (t *TLS) Server() (*tls.Config, error) {
	if t.latest.Load().cert == nil {
		return nil, errors.New("a TLS server needs a certificate")
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			l := t.latest.Load()
			c := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*l.cert}}
			if l.ca != nil {
				c.ClientAuth = tls.RequireAndVerifyClientCert
				c.ClientCAs = l.ca
			}
			if t.files.CertificateOptional {
				c.ClientAuth = tls.VerifyClientCertIfGiven
			}
			if l.revoked != nil {
				c.VerifyConnection = l.checkRevoked
			}
			return c, nil
		},
	}, nil
}

// checkRevoked returns an error if the certificate of a client is revoked. A client without one is
// accepted here.
func (l *loadedFiles) checkRevoked(client tls.ConnectionState) error {
	if len(client.PeerCertificates) == 0 {
		return nil
	}
	return l.revoked.check(completeChains(client.VerifiedChains, l.trusted), time.Now())
}

// Covers reports whether the certificate of a server is valid for a host name or an address.
func Covers(t *TLS, host string) bool {
	cert := t.latest.Load().cert
	return cert != nil && cert.Leaf != nil && cert.Leaf.VerifyHostname(host) == nil
}

// Client returns the configuration for a connection to a host. The server's certificate must be
// valid for this host, or for ServerName if that is set.
func (t *TLS) Client(host string) *tls.Config {
	l := t.latest.Load()
	c := &tls.Config{
		MinVersion: tls.VersionTLS12,
		ServerName: cmp.Or(t.files.ServerName, host),
		RootCAs:    l.ca,
		// As in SSL.Client, a certificate without alternative names is valid for its common name.
		InsecureSkipVerify: true,
	}
	c.VerifyConnection = func(server tls.ConnectionState) error {
		if err := verifyServer(server.PeerCertificates, c.RootCAs); err != nil {
			return err
		}
		if l.client != nil && !l.client.checksHostname {
			return nil
		}
		return verifyName(server.PeerCertificates[0], c.ServerName)
	}
	if l.cert != nil {
		c.Certificates = []tls.Certificate{*l.cert}
	}
	if from := l.client; from != nil {
		c.MinVersion, c.MaxVersion, c.CipherSuites = from.version.min, from.version.max, from.version.suites
		c.RootCAs = cmp.Or(l.ca, from.trusted)
		if len(from.keys) > 0 {
			c.GetClientCertificate = func(ask *tls.CertificateRequestInfo) (*tls.Certificate, error) {
				return from.clientCertificate(ask), nil
			}
		}
	}
	return c
}
