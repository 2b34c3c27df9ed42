package tools

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	compat "weir/compat-tests"
)

const envNamespace = "WEIR_COMPAT_KERBEROS_DIR" // a temporary folder; set in the namespace

// TestKerberosWithDNS logs in where krb5.conf names only the realm, and the client knows only the
// short name of the broker. A DNS server tells the rest. It runs in a namespace of its own.
func TestKerberosWithDNS(t *testing.T) {
	weir, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	cmd := compat.Isolated(t, os.Args[0], "-test.run=^TestKerberosInNamespace$", "-test.v", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), envNamespace+"="+t.TempDir(), "WEIR_BIN="+weir)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if !strings.Contains(string(out), "--- PASS: TestKerberosInNamespace") {
		t.Skipf("the test in the namespace was skipped: %s", out)
	}
}

// TestKerberosInNamespace is the part of TestKerberosWithDNS that runs in the namespace.
func TestKerberosInNamespace(t *testing.T) {
	dir := os.Getenv(envNamespace)
	if dir == "" {
		t.Skip("TestKerberosWithDNS starts it")
	}
	for name, text := range map[string]string{"resolv.conf": "nameserver 127.0.0.1\nsearch weir.test\n", "hosts": ""} {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if r := run(t, nil, "mount", "--bind", file, "/etc/"+name); r.code != 0 {
			t.Fatal(r.stderr)
		}
	}
	k := startKDC(t, "kafka1.weir.test", "")
	names := startDNS(t, k.address)
	t.Setenv("KAFKA_OPTS", "-Djava.security.krb5.conf="+k.config)
	b := compat.StartSecured(t, "listener.name.sasl.sasl.enabled.mechanisms=GSSAPI", "sasl.kerberos.service.name=kafka",
		"listener.name.sasl.gssapi.sasl.jaas.config="+k.module("kafka/kafka1.weir.test"),
		"KAFKA_OPTS=-Djava.security.krb5.conf="+k.config)
	topic := compat.CreateTopic(t, b.Broker, 1)
	_, port, _ := net.SplitHostPort(b.SASL)
	weir, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	for _, host := range []string{"kafka1", "kafka1.weir.test", "127.0.0.1"} {
		if got := k.kcatLogin(t, host+":"+port); !strings.Contains(got, topic) {
			t.Errorf("kcat with %s: no topic %s in:\n%s", host, topic, got)
		}
		r := run(t, nil, weir, "kafka-topics", "--bootstrap-server", host+":"+port, "--list", "--command-config", k.clientSettings(t))
		if !strings.Contains(r.stdout, topic) {
			t.Errorf("weir with %s: no topic %s in:\n%s%s\nDNS was asked for %q", host, topic, r.stdout, r.stderr, names())
		}
	}
}

// startDNS starts a DNS server on 127.0.0.1:53. It knows the broker kafka1.weir.test, and where the
// KDC of the realm is. The function that it returns tells which names were asked for.
func startDNS(t *testing.T, kdc string) (asked func() []string) {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:53")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_, text, _ := net.SplitHostPort(kdc)
	port, _ := strconv.Atoi(text)
	questions := make(chan string, 1000)
	go func() {
		buf := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			var m dnsmessage.Message
			if m.Unpack(buf[:n]) != nil || len(m.Questions) != 1 {
				continue
			}
			questions <- m.Questions[0].Type.String() + " " + m.Questions[0].Name.String()
			answer(&m, uint16(port))
			if packed, err := m.Pack(); err == nil {
				_, _ = conn.WriteTo(packed, from)
			}
		}
	}()
	return func() (all []string) {
		for len(questions) > 0 {
			all = append(all, <-questions)
		}
		return all
	}
}

// answer turns a question into its answer. Unknown names do not exist.
func answer(m *dnsmessage.Message, kdcPort uint16) {
	q := m.Questions[0]
	m.Response, m.Authoritative, m.Additionals = true, true, nil
	var body dnsmessage.ResourceBody
	isKnown := true
	switch strings.ToLower(q.Name.String()) {
	case "kafka1.weir.test.", "kdc.weir.test.", "localhost.":
		if q.Type == dnsmessage.TypeA {
			body = &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}}
		}
	case "1.0.0.127.in-addr.arpa.":
		if q.Type == dnsmessage.TypePTR {
			body = &dnsmessage.PTRResource{PTR: dnsmessage.MustNewName("kafka1.weir.test.")}
		}
	case "_kerberos._udp.weir.test.", "_kerberos._tcp.weir.test.":
		if q.Type == dnsmessage.TypeSRV {
			body = &dnsmessage.SRVResource{Port: kdcPort, Target: dnsmessage.MustNewName("kdc.weir.test.")}
		}
	default:
		isKnown = false
	}
	if !isKnown {
		m.RCode = dnsmessage.RCodeNameError
	}
	if body != nil {
		header := dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 60}
		m.Answers = []dnsmessage.Resource{{Header: header, Body: body}}
	}
}
