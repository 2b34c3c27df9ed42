package security

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"weir/security/keystore"
)

// Setting looks up a Kafka setting, such as ssl.keystore.location, for one listener or one client.
// ok is false if the setting is not set, because Kafka treats a missing password differently from
// an empty one.
type Setting func(name string) (value string, ok bool)

// SSL makes TLS configurations from Kafka's ssl.* settings. When the file of a key store or trust
// store changes, it reads the file again and uses it for new connections. It is safe for concurrent
// use.
type SSL struct {
	// Reloaded is called after each attempt to read changed files. If the attempt failed, the error
	// says why, and the old stores stay in use. Set Reloaded before the first connection. It may be
	// nil.
	Reloaded func(error)

	mu         sync.Mutex // held while stores are read
	get        Setting
	triedFiles []fileState // the state of the files at the last attempt to read them
	state      atomic.Pointer[sslState]
}

// sslState is the result of reading the settings and the files once. It is never changed.
type sslState struct {
	keys           []tls.Certificate // empty if this side presents no certificate
	trusted        *x509.CertPool    // nil for the certificate authorities of the system
	noTrust        error             // why trusted is empty, or nil
	badAlgorithm   error             // why ssl.endpoint.identification.algorithm is invalid, or nil
	auth           tls.ClientAuthType
	checksHostname bool // whether a client checks the host name in the server's certificate
	version        versions
	server         *tls.Config
	files          []fileState
	notes          []string
}

// fileState is the state of a file when it was read.
type fileState struct {
	path string
	info os.FileInfo
}

// NewSSL reads the settings and the stores that they name.
func NewSSL(get Setting) (*SSL, error) {
	s, err := NewServerSSL(get)
	if err != nil {
		return nil, err
	}
	if err := s.CheckTrust(); err != nil {
		return nil, err
	}
	return s, nil
}

// NewServerSSL is NewSSL for a server, which may never have to verify a peer. Like Kafka, it accepts
// a trust store without trusted certificates. It then rejects every certificate, and Notes says so.
// An unknown ssl.endpoint.identification.algorithm counts as https.
func NewServerSSL(get Setting) (*SSL, error) {
	state, err := readSSL(get)
	if err != nil {
		return nil, err
	}
	s := &SSL{get: get, triedFiles: state.files}
	s.state.Store(state)
	return s, nil
}

// CheckTrust returns an error if the settings cannot verify a server. Once it has returned nil it
// always does, because changes that would cause such an error are rejected.
func (s *SSL) CheckTrust() error {
	now := s.state.Load()
	return cmp.Or(now.badAlgorithm, now.noTrust)
}

// OptionsSSL reads the options of a login module that begin with ssl. They secure connections to
// the servers that the module needs. If there are none, OptionsSSL returns nil.
func OptionsSSL(options map[string]string) (*SSL, error) {
	for name := range options {
		if strings.HasPrefix(name, "ssl.") {
			return NewSSL(func(name string) (string, bool) { v, ok := options[name]; return v, ok })
		}
	}
	return nil, nil
}

// Notes returns the settings that have no effect, and the keys and certificates that cannot be
// used, with the reasons. The broker logs them when it starts, and after it has read changed files.
func (s *SSL) Notes() []string { return s.state.Load().notes }

// FirstToExpire returns the certificate in the key store's chains that expires first, or nil if
// there is none.
func (s *SSL) FirstToExpire() (first *x509.Certificate) {
	for _, key := range s.current().keys {
		for _, der := range key.Certificate {
			if c, err := x509.ParseCertificate(der); err == nil && (first == nil || c.NotAfter.Before(first.NotAfter)) {
				first = c
			}
		}
	}
	return first
}

// Alter applies new settings to later connections. If the new settings are invalid, it returns an
// error, and the old settings stay in use. As in Kafka, a new certificate must have the same
// distinguished name as the old one, unless ssl.allow.dn.changes is true. It must also have all of
// the old alternative names, unless ssl.allow.san.changes is true.
func (s *SSL) Alter(get Setting) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.replaceState(get)
}

// Check returns the error that Alter would return, and changes nothing.
func (s *SSL) Check(get Setting) error {
	_, err := s.readCompatible(get)
	return err
}

// readCompatible reads new settings, and checks that they may replace the ones in use.
func (s *SSL) readCompatible(get Setting) (*sslState, error) {
	state, err := readSSL(get)
	if err != nil {
		return nil, err
	}
	return state, checkCompatible(s.state.Load(), state, get)
}

func (s *SSL) replaceState(get Setting) error {
	state, err := s.readCompatible(get)
	if err != nil {
		return err
	}
	s.get = get
	s.triedFiles = state.files
	s.state.Store(state)
	return nil
}

// current returns the latest state. If a file has changed, it first reads the files again. In the
// meantime, other goroutines use the old state.
func (s *SSL) current() *sslState {
	if haveChanged(s.state.Load().files) && s.mu.TryLock() {
		defer s.mu.Unlock()
		if haveChanged(s.triedFiles) {
			tried := readFileStates(s.triedFiles)
			err := s.replaceState(s.get)
			if err != nil {
				s.triedFiles = tried
			}
			if s.Reloaded != nil {
				s.Reloaded(err)
			}
		}
	}
	return s.state.Load()
}

// haveChanged reports whether a file was replaced, changed, added or removed since its state was
// read.
func haveChanged(files []fileState) bool {
	for _, f := range files {
		info, err := os.Stat(f.path)
		if err != nil {
			if f.info != nil {
				return true
			}
			continue
		}
		if f.info == nil || !os.SameFile(f.info, info) || !f.info.ModTime().Equal(info.ModTime()) ||
			f.info.Size() != info.Size() {
			return true
		}
	}
	return false
}

// readFileStates returns the current state of the files. The info of a missing file is nil.
func readFileStates(files []fileState) []fileState {
	out := make([]fileState, len(files))
	for i, f := range files {
		info, err := os.Stat(f.path)
		if err != nil {
			info = nil
		}
		out[i] = fileState{f.path, info}
	}
	return out
}

// Server returns the configuration of a listener.
func (s *SSL) Server() (*tls.Config, error) {
	if len(s.state.Load().keys) == 0 {
		return nil, errors.New("an SSL listener needs a certificate: set ssl.keystore.location")
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return s.current().server, nil
		},
	}, nil
}

func (s *sslState) serverConfig() *tls.Config {
	return &tls.Config{
		MinVersion:   s.version.min,
		MaxVersion:   s.version.max,
		CipherSuites: s.version.suites,
		Certificates: s.keys,
		ClientAuth:   s.auth,
		ClientCAs:    s.trusted,
		// With a resumed session, a client could use a certificate whose authority is no longer
		// trusted.
		SessionTicketsDisabled: s.auth != tls.NoClientCert,
	}
}

// Client returns the configuration of a connection to a host.
func (s *SSL) Client(host string) *tls.Config {
	now := s.current()
	c := &tls.Config{
		MinVersion:   now.version.min,
		MaxVersion:   now.version.max,
		CipherSuites: now.version.suites,
		ServerName:   host,
		// verifyName replaces the verification of crypto/tls, which ignores the common name. Java
		// uses the common name of a certificate without alternative names, and keytool creates such
		// certificates by default.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			err := verifyServer(state.PeerCertificates, now.trusted)
			if err == nil && now.checksHostname {
				err = verifyName(state.PeerCertificates[0], host)
			}
			return err
		},
	}
	if len(now.keys) > 0 {
		c.GetClientCertificate = func(ask *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return now.clientCertificate(ask), nil
		}
	}
	return c
}

// clientCertificate returns a certificate that the server accepts, or an empty one to present no
// certificate.
func (s *sslState) clientCertificate(ask *tls.CertificateRequestInfo) *tls.Certificate {
	for i := range s.keys {
		if ask.SupportsCertificate(&s.keys[i]) == nil {
			return &s.keys[i]
		}
	}
	return &tls.Certificate{}
}

// verifyServer checks the certificates that a server has presented, but not whether they are for
// its host. If trusted is nil, the authorities are those of the system.
func verifyServer(shown []*x509.Certificate, trusted *x509.CertPool) error {
	if len(shown) == 0 {
		return errors.New("the server presented no certificate")
	}
	return verifyChain(shown, trusted, x509.ExtKeyUsageServerAuth)
}

// VerifyClient checks a client's chain, which must not be empty, against the trust store.
func (s *SSL) VerifyClient(shown []*x509.Certificate) error {
	return verifyChain(shown, s.current().trusted, x509.ExtKeyUsageClientAuth)
}

func verifyChain(shown []*x509.Certificate, trusted *x509.CertPool, usage x509.ExtKeyUsage) error {
	leaf := shown[0]
	between := x509.NewCertPool()
	for _, c := range shown[1:] {
		between.AddCert(c)
	}
	_, err := leaf.Verify(x509.VerifyOptions{Roots: trusted, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{usage}})
	return err
}

// verifyName checks that a server's certificate is for a host. A certificate without alternative
// names is for its common name.
func verifyName(leaf *x509.Certificate, host string) error {
	if len(leaf.DNSNames) == 0 && len(leaf.IPAddresses) == 0 && leaf.Subject.CommonName != "" {
		leaf = &x509.Certificate{DNSNames: []string{leaf.Subject.CommonName}, Raw: leaf.Raw}
	}
	return leaf.VerifyHostname(strings.TrimSuffix(host, "."))
}

// readSSL reads all settings and stores.
func readSSL(get Setting) (*sslState, error) {
	s := &sslState{}
	var err error
	if s.version, s.notes, err = readVersions(get); err != nil {
		return nil, err
	}
	if s.auth, err = readClientAuth(get); err != nil {
		return nil, err
	}
	switch algorithm, ok := get("ssl.endpoint.identification.algorithm"); {
	case !ok || strings.EqualFold(algorithm, "https"):
		s.checksHostname = true
	case algorithm != "":
		s.badAlgorithm = fmt.Errorf("ssl.endpoint.identification.algorithm=%s is not supported: use https, or an "+
			"empty value to disable host name verification", algorithm)
		s.checksHostname, s.notes = true, append(s.notes, s.badAlgorithm.Error())
	}
	r := storeReader{get: get}
	if s.keys, err = r.readKeys(); err != nil {
		return nil, err
	}
	s.trusted, err = r.readTrusted()
	if _, ok := errors.AsType[keystore.NoTrustError](err); ok {
		s.trusted, s.noTrust = x509.NewCertPool(), err // nil would trust the system's authorities
		s.notes = append(s.notes, "no client certificate is accepted: "+err.Error())
	} else if err != nil {
		return nil, err
	}
	s.files = r.files
	s.notes = append(s.notes, r.notes...)
	s.server = s.serverConfig()
	return s, nil
}

func readClientAuth(get Setting) (tls.ClientAuthType, error) {
	switch v, _ := get("ssl.client.auth"); strings.ToLower(v) {
	case "", "none":
		return tls.NoClientCert, nil
	case "requested":
		return tls.VerifyClientCertIfGiven, nil
	case "required":
		return tls.RequireAndVerifyClientCert, nil
	default:
		return 0, fmt.Errorf("ssl.client.auth=%s is invalid: use none, requested or required", v)
	}
}
