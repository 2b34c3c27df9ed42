package main

import (
	"context"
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
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	login "github.com/xdg-go/scram"
)

// securedListener is a secured listener of a broker, which also has a listener without security.
type securedListener struct {
	addr       string
	trust      *tls.Config // nil if the listener has no TLS
	needsLogin bool        // clients have to log in as user, with SCRAM-SHA-256
}

const (
	user       = "bench"
	password   = "bench-password"
	iterations = 4096
)

// startSecured returns a running broker whose clients connect to a listener with the given security
// protocol.
func (s *suite) startSecured(name, protocol string) (*broker, error) {
	b, err := placeBroker(name, s.dir)
	if err != nil {
		return nil, err
	}
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	d := &securedListener{
		addr:       net.JoinHostPort("127.0.0.1", strconv.Itoa(port)),
		needsLogin: strings.HasPrefix(protocol, "SASL"),
	}
	advertised := fmt.Sprintf("PLAINTEXT://%s,CLIENTS://%s", b.addr(), d.addr)
	listeners := advertised
	if name == "kafka" {
		listeners += fmt.Sprintf(",CONTROLLER://127.0.0.1:%d", b.control)
	}
	b.settings = append(b.settings, "listeners="+listeners, "advertised.listeners="+advertised,
		"inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:"+protocol)
	if d.needsLogin {
		b.settings = append(b.settings, "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"listener.name.clients.scram-sha-256.sasl.jaas.config="+
				"org.apache.kafka.common.security.scram.ScramLoginModule required;")
	}
	if strings.HasSuffix(protocol, "SSL") {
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
	if d.needsLogin {
		if err := createUser(b); err != nil {
			return nil, err
		}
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

func createUser(b *broker) error {
	client, err := kgo.NewClient(b.options()...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	created, err := kadm.NewClient(client).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
		{User: user, Mechanism: kadm.ScramSha256, Iterations: iterations, Password: password},
	})
	return errors.Join(err, created.Error())
}

func (d *securedListener) options() []kgo.Opt {
	opts := []kgo.Opt{kgo.SeedBrokers(d.addr)}
	if d.trust != nil {
		opts = append(opts, kgo.DialTLSConfig(d.trust))
	}
	if d.needsLogin {
		opts = append(opts, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	}
	return opts
}

// errRefused is the error of a login with a wrong password.
var errRefused = errors.New("the broker refused the login")

// connect connects and logs in. A login.Client hashes its password once, for any number of logins.
func (d *securedListener) connect(who *login.Client) (*wire, error) {
	conn, err := net.DialTimeout("tcp", d.addr, maxWait)
	if err != nil {
		return nil, err
	}
	if d.trust != nil {
		conn = tls.Client(conn, d.trust)
	}
	w := newWire(conn)
	if err := w.login(who); err != nil {
		w.close()
		return nil, err
	}
	return w, nil
}

func (w *wire) login(who *login.Client) error {
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Mechanism = "SCRAM-SHA-256"
	if _, err := w.call(hello, 1); err != nil {
		return err
	}
	talk := who.NewConversation()
	for challenge := ""; !talk.Done(); {
		message, err := talk.Step(challenge)
		if err != nil {
			return err
		}
		if talk.Done() { // the broker has proved that it knows the password
			return nil
		}
		token := kmsg.NewPtrSASLAuthenticateRequest()
		token.SASLAuthBytes = []byte(message)
		r, err := w.call(token, 2)
		if err != nil {
			return err
		}
		answer := r.(*kmsg.SASLAuthenticateResponse)
		if answer.ErrorCode != 0 {
			return errRefused
		}
		challenge = string(answer.SASLAuthBytes)
	}
	return nil
}
