package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// securedListener is a secured listener of a broker, which also has a listener without security.
type securedListener struct {
	addr  string
	trust *tls.Config // nil if the listener has no TLS
}

// startSecured returns a running broker whose clients connect to a listener with the security protocol
// SSL or PLAINTEXT.
func (s *suite) startSecured(name, protocol string) (*broker, error) {
	b, err := placeBroker(name, s.dir)
	if err != nil {
		return nil, err
	}
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	d := &securedListener{addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(port))}
	advertised := fmt.Sprintf("PLAINTEXT://%s,CLIENTS://%s", b.addr(), d.addr)
	listeners := advertised
	if name == "kafka" {
		listeners += fmt.Sprintf(",CONTROLLER://127.0.0.1:%d", b.control)
	}
	b.settings = append(b.settings, "listeners="+listeners, "advertised.listeners="+advertised,
		"inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:"+protocol)
	if protocol == "SSL" {
		file := filepath.Join(b.dir, "keystore.pem")
		if d.trust, err = writeCertificate(file); err != nil {
			return nil, err
		}
		b.settings = append(b.settings, "ssl.keystore.type=PEM", "ssl.keystore.location="+file)
	}
	if err := errors.Join(b.format(), b.start()); err != nil {
		return nil, err
	}
	if err := awaitReady(b, "", 0); err != nil {
		return nil, err
	}
	b.secured = d
	return b, nil
}

// writeCertificate writes a key and its certificate for 127.0.0.1 into a file, and returns how
// clients connect.
func writeCertificate(file string) (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	like := &x509.Certificate{
		// Java refuses a certificate without a name.
		Subject:      pkix.Name{CommonName: "localhost"},
		SerialNumber: big.NewInt(1),
		NotBefore:    now.Add(-time.Hour),
		NotAfter:     now.Add(24 * time.Hour),
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(rand.Reader, like, like, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(certificate)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw}), certificate...)
	return &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}, os.WriteFile(file, text, 0o600)
}

func (d *securedListener) options() []kgo.Opt {
	opts := []kgo.Opt{kgo.SeedBrokers(d.addr)}
	if d.trust != nil {
		opts = append(opts, kgo.DialTLSConfig(d.trust))
	}
	return opts
}
