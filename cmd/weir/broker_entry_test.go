//go:build unix

package main

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testwait"
	"weir/security/securitytest"
)

// A broker's services reach its registry although that has only an https address with a private CA.
func TestRegistryWithOnlyHTTPS(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t, demands{true, true})
	must(b.CreateTopic(t.Context(), 1, 1, map[string]*string{"confluent.value.schema.validation": new("true")}, "t"))
	b.admin.expect("POST", b.addresses["rest_url"]+"/topics/t", `{"value_schema":"\"int\"","records":[{"value":271828}]}`, 200, `"offset":0`)
	b.admin.expect("GET", b.addresses["console_url"]+"/topics/t", "", 200, "271828")
	b.admin.expect("GET", b.addresses["console_url"]+"/schemas", "", 200, "t-value")
	if b.kafka.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte{0, 0, 0, 0, 9, 2}}).FirstErr() == nil {
		t.Error("a record with an unknown schema is accepted")
	}
}

// otherHost is a loopback address that brokers do not use.
const otherHost = "127.0.0.2"

// fromOtherHost makes the visitor's HTTP requests come from otherHost.
func (v *visitor) fromOtherHost() *visitor {
	l, err := net.Listen("tcp", otherHost+":0")
	if err != nil {
		v.t.Skip("this system has only one loopback address: ", err)
	}
	l.Close()
	v.http.DialContext = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(otherHost)}}).DialContext
	return v
}

// ACLs see the caller's host in the console, and in a change that a registry forwards to its leader.
func TestHostsInACLs(t *testing.T) {
	t.Parallel()
	leader := startSecuredBroker(t, demands{certificate: true})
	must(leader.CreateTopic(t.Context(), 1, 1, nil, "t"))
	must(leader.kafka.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("salary")}).First())
	must(leader.CreateACLs(t.Context(), allowAll("remote", otherHost)))
	must(leader.CreateACLs(t.Context(), allowAll("local", "127.0.0.1")))
	leader.admin.await(leader.addresses["schema_registry_url"]+"/subjects", 200)
	for i, b := range []*securedBroker{leader.join(), leader} {
		page, subject := b.addresses["console_url"]+"/topics/t", fmt.Sprint(b.addresses["schema_registry_url"], "/subjects/s", i, "/versions")
		const schema = `{"schema":"\"int\""}`
		allowed := b.visitor("remote").fromOtherHost()
		allowed.expect("GET", page, "", 200, "salary")
		allowed.expect("POST", subject, schema, 200, `"id":1`)
		for _, denied := range []*visitor{b.visitor("remote"), b.visitor("local").fromOtherHost()} {
			denied.expect("GET", page, "", 403, "")
			denied.expect("POST", subject, schema, 403, "")
		}
	}
	line := regexp.MustCompile(`administrative change.*principal=User:remote address=127\.0\.0\.2.*:s0 .*forwarded`)
	testwait.Condition(t, "the leader logs the forwarded change", func() bool { return line.MatchString(leader.log()) })
}

// With a private PLAINTEXT listener for brokers, User:ANONYMOUS is a super user. No port lends it to callers.
func TestPrivatePlaintextListener(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t, demands{certificate: true}, "listeners=SSL://127.0.0.1:0,PLAINTEXT://127.0.0.1:0",
		"security.inter.broker.protocol=PLAINTEXT", "super.users=User:ANONYMOUS;User:admin")
	b.admin.expect("POST", b.addresses["rest_url"]+"/topics/t", avroRecord, 200, `"offset":0`)
	for service, path := range map[string]string{"console_url": "/topics/t", "rest_url": "/topics/t", "schema_registry_url": "/schemas/ids/1"} {
		for user, status := range map[string]int{"": 401, "bob": 403, "admin": 200} {
			b.visitor(user).expect("GET", b.addresses[service]+path, "", status, "")
		}
	}
}

// Each HTTPS port takes the most specific key store, and reloads it.
func TestCertificatesOfPorts(t *testing.T) {
	t.Parallel()
	for _, prefixes := range []map[string]string{
		{"console_url": "", "rest_url": "", "schema_registry_url": ""},
		{"console_url": "http.", "rest_url": "http.", "schema_registry_url": "http."},
		{"console_url": "http.", "rest_url": "rest.", "schema_registry_url": "schema.registry."},
	} {
		dir := t.TempDir()
		ca := securitytest.NewCA(t, dir, "ca")
		issue := func(name string) (settings []string) {
			for _, prefix := range prefixes {
				cert, key := ca.Issue(t, "broker", "localhost", prefix+"first", prefix+name) // as in Kafka, old names must stay
				store := filepath.Join(dir, prefix+"store")
				if err := os.WriteFile(store, pemOf(t, key, cert), 0o600); err != nil {
					t.Fatal(err)
				}
				settings = append(settings, prefix+"ssl.keystore.type=PEM", prefix+"ssl.keystore.location="+store)
			}
			return settings
		}
		b := demands{password: true}.start(t, ca, issue("first"))
		await := func(name string) {
			for service, prefix := range prefixes {
				testwait.Condition(t, service+" presents "+prefix+name, func() bool {
					nc := must(tls.Dial("tcp", strings.TrimPrefix(b.addresses[service], "https://"), b.admin.tls))
					defer nc.Close()
					return nc.ConnectionState().PeerCertificates[0].VerifyHostname(prefix+name) == nil
				})
			}
		}
		await("first")
		issue("renewed")
		await("renewed")
	}
}

// Faults, quotas and traces apply to the in-memory connections of the HTTP services.
func TestInMemoryConnectionsAreOrdinary(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t, demands{certificate: true})
	must(b.CreateTopic(t.Context(), 1, 1, nil, "t"))
	must(b.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("bob")}},
		Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1}}}}))
	must(b.CreateACLs(t.Context(), allowAll("bob", "*")))
	bob, topic := b.visitor("bob"), b.addresses["rest_url"]+"/topics/t"
	bob.await(topic, 200)

	trace := b.admin.open("GET", b.addresses["console_url"]+"/trace/events", "")
	defer trace.Body.Close()
	bob.expect("POST", topic, `{"records":[{"value":1}]}`, 200, `"offset":0`)
	events := bufio.NewScanner(trace.Body)
	for !strings.Contains(events.Text(), `"Produce`) {
		if !events.Scan() {
			t.Fatal("the trace has no Produce request: ", events.Err())
		}
	}
	testwait.Condition(t, "the user's quota throttles the request", func() bool {
		_, metrics := b.admin.do("GET", b.addresses["console_url"]+"/metrics", "")
		return regexp.MustCompile(`weir_throttle_seconds_total\S+ [1-9]`).MatchString(metrics)
	})

	b.admin.expect("POST", b.addresses["control_url"]+"/faults/add", `{"keys":["Produce"],"topic":"t","error":"TOPIC_AUTHORIZATION_FAILED"}`, 200, "")
	b.admin.expect("POST", topic, `{"records":[{"value":1}]}`, 403, "40301")
}

// Configs that cannot take effect get a warning, and all services still start.
func TestUnusableConfigsOfServices(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t, demands{password: true},
		"confluent.schema.registry.url=http://127.0.0.1:1", "confluent.bearer.auth.credentials.source=CUSTOM",
		"schema.registry.url=http://127.0.0.1:1", "schema.registry.bearer.auth.credentials.source=STATIC_TOKEN",
		"rest.listeners=127.0.0.1:0", "rest.ssl.client.authentication=REQUIRED",
		"schema.registry.listeners=http://127.0.0.1:0", "schema.registry.ssl.client.authentication=REQUIRED")
	b.admin.expect("GET", b.addresses["console_url"]+"/groups", "", 200, "")
	b.admin.expect("GET", b.addresses["rest_url"]+"/topics", "", 200, "")
	testwait.Condition(t, "each service warns", func() bool {
		return strings.Count(b.log(), "ignoring the TLS and token configs") == 3 && strings.Count(b.log(), "does not protect addresses") == 2
	})
	if strings.Contains(b.log(), "does not support these configs") {
		t.Errorf("the registry reports the configs of its clients:\n%s", b.log())
	}
}
