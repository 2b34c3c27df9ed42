package main

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/internal/text/cmdline"
	"weir/security/securitytest"
)

// securedSource starts a broker with the topics "orders" and "salaries", and the groups "billing"
// and "audit". Its user "reader" may only read the topic "orders" and describe the group "billing".
// securedSource returns the address, and the client settings that "reader" needs apart from its
// password.
func securedSource(t *testing.T) (address, settings string) {
	t.Helper()
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	var set []brokertest.Option
	for name, value := range map[string]string{
		"listeners":                            "SASL_SSL://localhost:0",
		"security.inter.broker.protocol":       "SASL_SSL",
		"ssl.keystore.type":                    "PEM",
		"ssl.keystore.location":                ca.KeyStore(t),
		"ssl.truststore.type":                  "PEM",
		"ssl.truststore.location":              ca.File,
		"sasl.enabled.mechanisms":              "PLAIN",
		"sasl.mechanism.inter.broker.protocol": "PLAIN",
		"authorizer.class.name":                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                          "User:admin",
		"listener.name.sasl_ssl.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule " +
			`required username="admin" password="hush" user_admin="hush" user_reader="psst";`,
	} {
		set = append(set, brokertest.Set(name, value))
	}
	address = strings.Replace(brokertest.Start(t, set...).Addr(), "127.0.0.1", "localhost", 1)

	trusted := x509.NewCertPool()
	text, err := os.ReadFile(ca.File)
	if err != nil || !trusted.AppendCertsFromPEM(text) {
		t.Fatalf("the certificate: %v", err)
	}
	admin, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}),
		kgo.SASL(plain.Auth{User: "admin", Pass: "hush"}.AsMechanism()), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	a := kadm.NewClient(admin)
	for _, topic := range []string{"orders", "salaries"} {
		for range 5 {
			err := admin.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(topic)}).FirstErr()
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	offsets := kadm.Offsets{}
	offsets.AddOffset("orders", 0, 2, -1)
	for _, group := range []string{"billing", "audit"} {
		if err := a.CommitAllOffsets(t.Context(), group, offsets); err != nil {
			t.Fatal(err)
		}
	}
	for _, acl := range []*kadm.ACLBuilder{
		kadm.NewACLs().Topics("orders").Operations(kadm.OpRead),
		kadm.NewACLs().Groups("billing").Operations(kadm.OpDescribe),
	} {
		acl.ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:reader").AllowHosts()
		if _, err := a.CreateACLs(t.Context(), acl); err != nil {
			t.Fatal(err)
		}
	}
	return address, "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nssl.truststore.type=PEM\n" +
		"ssl.truststore.location=" + ca.File + "\nsasl.jaas.config=" +
		`org.apache.kafka.common.security.plain.PlainLoginModule required username="reader" password=`
}

// A branch logs in to its source. READ on topics and DESCRIBE on groups are enough.
func TestBranchOfSecuredSource(t *testing.T) {
	t.Parallel()
	source, settings := securedSource(t)
	file := filepath.Join(t.TempDir(), "staging.properties")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(settings + `"wrong";`)
	code, _, errs := output(nil, "branch", source, "--command-config", file, "--set", "log.dirs="+t.TempDir(),
		"--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set", "http.listeners=")
	for _, want := range []string{"Invalid username or password", "weir doctor " + source + " --command-config " + cmdline.Quote(file)} {
		if code != 1 || !strings.Contains(errs, want) {
			t.Errorf("with a wrong password: exit %d, %q, want %q", code, errs, want)
		}
	}

	write(settings + `"psst";`)
	b := brokertest.Start(t, brokertest.Branch(source), brokertest.Set("branch.command.config", file))
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("billing"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	a := kadm.NewClient(c)
	topics, err := a.ListTopics(t.Context())
	if got := topics.Names(); err != nil || len(got) != 1 || got[0] != "orders" {
		t.Errorf("the branch has the topics %q, %v", got, err)
	}
	groups, err := a.ListGroups(t.Context())
	if got := groups.Groups(); err != nil || len(got) != 1 || got[0] != "billing" {
		t.Errorf("the branch has the groups %q, %v", got, err)
	}
	fetches := c.PollFetches(testwait.Context(t))
	if all := fetches.Records(); fetches.Err() != nil || len(all) != 3 || all[0].Offset != 2 {
		t.Errorf("the group goes on with %d records, %v", len(all), fetches.Err())
	}
}
