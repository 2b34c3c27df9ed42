package tools

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"

	compat "weir/compat-tests"
)

// kerberos is a KDC on 127.0.0.1 with the principal alice/admin and that of a broker.
type kerberos struct {
	address string
	config  string // krb5.conf
	keytab  string // of all principals
}

// startKDC starts a KDC that knows a broker on a host. More lines for krb5.conf can contain ADDRESS
// for the KDC's own.
func startKDC(t *testing.T, host, more string) *kerberos {
	t.Helper()
	for _, tool := range []string{"krb5kdc", "kdb5_util", "kadmin.local"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("no Kerberos server: install the Debian packages krb5-kdc and krb5-admin-server, " +
				"and libsasl2-modules-gssapi-mit for kcat")
		}
	}
	dir := t.TempDir()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	k := &kerberos{address, filepath.Join(dir, "krb5.conf"), filepath.Join(dir, "keytab")}
	for name, text := range map[string]string{
		"krb5.conf": "[libdefaults]\n default_realm = WEIR.TEST\n" + strings.ReplaceAll(more, "ADDRESS", address),
		"kdc.conf": "[kdcdefaults]\n kdc_listen = " + address + "\n kdc_tcp_listen = " + address + "\n[realms]\n WEIR.TEST = {\n" +
			"  database_name = " + dir + "/principal\n  key_stash_file = " + dir + "/stash\n  acl_file = " + dir + "/acl\n }\n" +
			"[logging]\n kdc = FILE:" + dir + "/kdc.log\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("KRB5_CONFIG", k.config)
	t.Setenv("KRB5_KDC_PROFILE", filepath.Join(dir, "kdc.conf"))
	for _, command := range []string{
		"kdb5_util create -s -r WEIR.TEST -P master",
		"kadmin.local addprinc -randkey kafka/" + host, "kadmin.local addprinc -randkey alice/admin",
		"kadmin.local ktadd -k " + k.keytab + " kafka/" + host + " alice/admin",
	} {
		words := strings.Fields(command)
		if r := run(t, nil, words[0], words[1:]...); r.code != 0 {
			t.Fatalf("%s: %s", command, r.stderr)
		}
	}
	compat.Begin(t, exec.Command("krb5kdc", "-n"))
	for end := time.Now().Add(compat.WaitLimit); ; {
		nc, err := net.Dial("tcp", address)
		if err == nil {
			nc.Close()
			return k
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Millisecond) // the KDC does not report when it listens
	}
}

// module is the login module of a principal.
func (k *kerberos) module(principal string) string {
	return fmt.Sprintf(`com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="%s" `+
		`principal="%s@WEIR.TEST";`, k.keytab, principal)
}

// Clients with three implementations of Kerberos log in: Java's, MIT's and one in Go.
func TestKerberos(t *testing.T) {
	k := startKDC(t, "localhost", " dns_lookup_kdc = false\n dns_canonicalize_hostname = false\n rdns = false\n"+
		"[realms]\n WEIR.TEST = {\n  kdc = ADDRESS\n }\n")
	options := "-Djava.security.krb5.conf=" + k.config
	t.Setenv("JAVA_TOOL_OPTIONS", options) // of Kafka's tools
	b := compat.StartSecured(t, "listener.name.sasl.sasl.enabled.mechanisms=GSSAPI", "sasl.kerberos.service.name=kafka",
		"listener.name.sasl.gssapi.sasl.jaas.config="+k.module("kafka/localhost"), "KAFKA_OPTS="+options)
	topic := compat.CreateTopic(t, b.Broker, 1)
	_, port, _ := net.SplitHostPort(b.SASL)
	address := "localhost:" + port
	file := k.clientSettings(t)
	for name, login := range map[string]func(t *testing.T) string{
		"kcat": func(t *testing.T) string { return k.kcatLogin(t, address) },
		"Java": func(t *testing.T) string {
			over := *b.Broker
			over.Addr = address
			r := tryTool(t, &over, nil, "org.apache.kafka.tools.TopicCommand", "--list", "--command-config", file)
			return r.stdout + r.stderr
		},
		"sarama": func(t *testing.T) string { return k.saramaLogin(address) },
	} {
		t.Run(name, func(t *testing.T) {
			if got := login(t); !strings.Contains(got, topic) {
				t.Errorf("no topic %s in:\n%s", topic, got)
			}
		})
	}
}

// clientSettings returns a file for the commands of Kafka and Weir.
func (k *kerberos) clientSettings(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\nsasl.jaas.config=" +
		k.module("alice/admin") + "\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func (k *kerberos) kcatLogin(t *testing.T, address string) string {
	t.Helper()
	r := run(t, nil, "kcat", "-b", address, "-L", "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=GSSAPI",
		"-X", "sasl.kerberos.service.name=kafka", "-X", "sasl.kerberos.keytab="+k.keytab,
		"-X", "sasl.kerberos.principal=alice/admin@WEIR.TEST")
	return r.stdout + r.stderr
}

func (k *kerberos) saramaLogin(address string) string {
	config := sarama.NewConfig()
	config.Net.SASL.Enable, config.Net.SASL.Mechanism = true, sarama.SASLTypeGSSAPI
	config.Net.SASL.GSSAPI = sarama.GSSAPIConfig{AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: k.keytab, KerberosConfigPath: k.config,
		ServiceName: "kafka", Username: "alice/admin", Realm: "WEIR.TEST", DisablePAFXFAST: true}
	client, err := sarama.NewClient([]string{address}, config)
	if err != nil {
		return err.Error()
	}
	defer client.Close()
	topics, err := client.Topics()
	if err != nil {
		return err.Error()
	}
	return strings.Join(topics, "\n")
}
