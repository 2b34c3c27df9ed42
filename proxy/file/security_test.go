package file

import (
	"crypto/tls"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/proxy"
	"weir/security"
	"weir/security/securitytest"
)

// After a reload, the proxy uses the current certificates and users, for clients and for brokers.
func TestSecurityReload(t *testing.T) {
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	cert, key := ca.Issue(t, "proxy-1", "proxy.test")
	brokerCert, brokerKey := ca.Issue(t, "broker", "localhost")
	broker, err := security.LoadTLS(security.TLSFiles{Cert: brokerCert, Key: brokerKey, CA: ca.File})
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := broker.Server()
	if err != nil {
		t.Fatal(err)
	}
	upstream, err := tls.Listen("tcp", "127.0.0.1:0", cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer upstream.Close()
	shown := make(chan string, 10)
	go func() {
		for {
			nc, err := upstream.Accept()
			if err != nil {
				return
			}
			if tc := nc.(*tls.Conn); tc.Handshake() == nil {
				shown <- tc.ConnectionState().PeerCertificates[0].Subject.CommonName
			}
			nc.Close()
		}
	}()
	_, port, _ := net.SplitHostPort(upstream.Addr().String())
	people := filepath.Join(dir, "users.yaml")
	save := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(people, "- {name: alice, password: first}\n")
	name := write(t, "clusters:\n- upstream: [\"localhost:"+port+"\"]\n  listen: 127.0.0.1:0\n  tls: {cert: "+cert+", key: "+key+"}\n"+
		"  upstream-tls: {ca: "+ca.File+", cert: "+cert+", key: "+key+"}\n  sasl: {mechanisms: [PLAIN], users-file: "+people+"}\n")
	f, err := Read(name)
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.Start(proxy.Config{Clusters: f.Clusters})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	client, err := security.LoadTLS(security.TLSFiles{CA: ca.File})
	if err != nil {
		t.Fatal(err)
	}
	check := func(who, password string) {
		t.Helper()
		nc, err := tls.Dial("tcp", p.Addr(), client.Client("proxy.test"))
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if got := nc.ConnectionState().PeerCertificates[0].Subject.CommonName; got != who {
			t.Errorf("clients see %s, not %s", got, who)
		}
		requests := kmsg.NewRequestFormatter()
		token := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00" + password)}
		var answer [256]byte
		for _, r := range []kmsg.Request{&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}, token} {
			if _, err := nc.Write(requests.AppendRequest(nil, r, 1)); err != nil {
				t.Fatal(err)
			}
			if n, err := nc.Read(answer[:]); err != nil || n < 10 || answer[9] != 0 {
				t.Errorf("%q is not let in: %v %v", password, answer[:n], err)
			}
		}
		if _, err := nc.Write(requests.AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)); err != nil {
			t.Fatal(err)
		}
		if got := <-shown; got != who {
			t.Errorf("the broker sees %s, not %s", got, who)
		}
	}
	check("proxy-1", "first")
	next, nextKey := ca.Issue(t, "proxy-2", "proxy.test")
	for from, to := range map[string]string{next: cert, nextKey: key} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	before := f.CurrentState()
	save(people, "- {name: alice, password: second one}\n")
	if f.CurrentState() == before || f.CurrentState() == f.ReadState() {
		t.Error("a change is not seen")
	}
	again, err := Read(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Reload(again.Clusters); err != nil {
		t.Fatal(err)
	}
	check("proxy-2", "second one")
}

// Errors about credentials do not contain the password.
func TestSecurityProblems(t *testing.T) {
	people := write(t, "- name: alice\n- nome: bob\n  password: hunter2\n")
	secret := write(t, "hunter2\n")
	for text, want := range map[string]string{
		"sasl: {}":                           "3: sasl: no users are configured",
		"sasl: {users-file: /none}":          "3: users-file: open /none",
		"sasl: {users-file: " + people + "}": people + `:2: unknown key "nome"`,
		"sasl: {mechanisms: [DIGEST-MD5], users: [{name: a, password: hunter2}]}":     `SASL mechanism "DIGEST-MD5": want one of [SCRAM-SHA-512`,
		"sasl: {users: [{name: a, password: hunter2}, {name: a, password: hunter2}]}": `user "a" is listed twice`,
		"sasl: {users: [{name: a}]}":                                                                `user "a": set a name and a password`,
		`sasl: {users: [{name: a, password: "${PW}hunter2"}]}`:                                      `3: user "a": password: variables such as ${NAME} are not expanded: use password-file`,
		`upstream-sasl: {mechanism: PLAIN, user: a, password: "${PW}hunter2"}`:                      `3: password: variables such as ${NAME} are not expanded`,
		"sasl: {users: [{name: a, password: hunter2, password-file: " + secret + "}]}":              `password and password-file are both set`,
		"sasl: {users: [{name: a, password-file: /none}]}":                                          `3: user "a": password-file: open /none`,
		"sasl: {users: [{name: a, password-file: " + secret + "}]}\n  listen: :1\n":                 "",
		"upstream-sasl: {mechanism: PLAIN, password: hunter2}":                                      "SASL needs a user and a password",
		"upstream-sasl: {mechanism: X, user: a, password: hunter2}":                                 `SASL mechanism "X"`,
		"upstream-sasl: {mechanism: PLAIN, user: a, password-file: /none}":                          "3: password-file: open /none",
		"upstream-proxy: ftp://a:hunter2@b:1":                                                       "want socks5://host:port or http://host:port",
		"upstream-proxy: b:1":                                                                       "3: upstream-proxy: want",
		"upstream-proxy: socks5://b":                                                                "upstream proxy socks5://b: want",
		"upstream-sasl: {mechanism: PLAIN, user: a, password-file: " + secret + "}\n  listen: :1\n": "",
	} {
		err := Check(write(t, "clusters:\n- upstream: [a:1]\n  "+text+"\n  name: c\n"+strings.Repeat("  listen: :1\n", 1-strings.Count(text, "listen"))))
		if want == "" && err == nil {
			continue
		}
		if want == "" || err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestEncryptedKey(t *testing.T) {
	const store = "../../security/keystore/testdata/stores/pkcs8-v1-PBE-SHA1-3DES.pem"
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("changeit\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for password, want := range map[string]string{
		"": "its password is not set", ", key-password: changeit": "", ", key-password: hush": "its password is wrong",
		", key-password-file: " + secret: "", ", key-password-file: " + secret + "2": "key-password-file",
	} {
		_, err := Read(write(t, "clusters:\n- upstream: [\"localhost:1\"]\n  listen: 127.0.0.1:0\n  tls: {cert: "+store+", key: "+store+password+"}\n"))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush")) {
			t.Errorf("%q: %v, want %q", password, err, want)
		}
	}
}

// The log names an authority that Go does not support. The proxy trusts the others.
func TestAuthorityThatCannotBeUsed(t *testing.T) {
	const stores = "../../security/keystore/testdata/stores/"
	upstream, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer upstream.Close()
	f, err := Read(write(t, "clusters:\n- upstream: [\""+upstream.Addr().String()+"\"]\n  listen: 127.0.0.1:0\n"+
		"  tls: {cert: "+stores+"plain.pem, key: "+stores+"plain.pem, ca: "+stores+"odd-authorities.pem}\n"))
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	p, err := proxy.Start(proxy.Config{Clusters: f.Clusters, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	p.Close()
	if !strings.Contains(log.String(), "CN=brainpool") {
		t.Errorf("the log does not name it:\n%s", log.String())
	}
}
