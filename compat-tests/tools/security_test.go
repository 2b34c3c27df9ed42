package tools

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

const (
	aclCommand             = "org.apache.kafka.tools.AclCommand"
	delegationTokenCommand = "org.apache.kafka.tools.DelegationTokenCommand"
)

// authorized are settings of a Secured whose users need permissions, except for SecuredUser.
var authorized = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS;User:" + compat.SecuredUser,
	"delegation.token.secret.key=a long secret",
}

// commandConfig writes a file for --command-config, with which a user logs in over TLS.
func commandConfig(t *testing.T, b *compat.Secured, user, password, options string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), user+".properties")
	text := fmt.Sprintf(`security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=%s
sasl.mechanism=SCRAM-SHA-256
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
  username="%s" \
  password="%s"%s;
`, b.Files.CA, user, password, options)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// An administrator of a secured cluster manages permissions, users and delegation tokens with
// Kafka's tools. They print the same as with Apache Kafka.
func TestSecurityTools(t *testing.T) {
	b := compat.StartSecured(t, authorized...)
	// Kafka knows SCRAM users only from its metadata, Weir also from the listener's login.
	b.AddSCRAM(t, compat.SecuredUser, compat.SecuredPassword)
	over := *b.Broker
	over.Addr = b.SASLTLS
	admin := commandConfig(t, b, compat.SecuredUser, compat.SecuredPassword, "")
	alice := commandConfig(t, b, "alice", "alice-secret", "")
	x := &transcript{t: t, b: &over, jvm: startJVM(t), names: []string{admin, "ADMIN", alice, "ALICE"}}
	as := func(file, class string, args ...string) {
		x.tool(class, append([]string{"--command-config", file}, args...)...)
	}

	aclCommands(func(args ...string) { as(admin, aclCommand, args...) })
	userCommands(func(args ...string) { as(admin, configCommand, append(args, "--entity-type", "users")...) })
	consoles(x, as, admin, alice)
	tokenCommands(t, x, b, admin, alice)
	x.check("security.txt")
}

func aclCommands(acls func(args ...string)) {
	acls("--list")
	acls("--add", "--allow-principal", "User:alice", "--operation", "Read", "--topic", "orders")
	acls("--add", "--allow-principal", "User:alice", "--operation", "Read", "--topic", "orders")
	acls("--add", "--deny-principal", "User:bob", "--deny-host", "127.0.0.2", "--operation", "All", "--topic", "order", "--resource-pattern-type", "prefixed")
	acls("--add", "--allow-principal", "User:*", "--consumer", "--topic", "public", "--group", "*")
	acls("--add", "--allow-principal", "User:carol", "--producer", "--idempotent", "--topic", "public", "--transactional-id", "t-1")
	acls("--add", "--allow-principal", "User:carol", "--allow-principal", "User:dave", "--operation", "Alter", "--operation", "Describe", "--cluster")
	acls("--add", "--allow-principal", "User:carol", "--operation", "DescribeTokens", "--user-principal", "User:dave")
	acls("--add", "--allow-principal", "carol", "--operation", "Read", "--topic", "orders")
	acls("--list")
	acls("--list", "--topic", "orders")
	acls("--list", "--topic", "orders", "--resource-pattern-type", "match")
	acls("--list", "--principal", "User:carol")
	acls("--list", "--group", "none")
	acls("--remove", "--force", "--allow-principal", "User:alice", "--operation", "Read", "--topic", "orders")
	acls("--remove", "--force", "--topic", "public")
	acls("--remove", "--force", "--cluster")
	acls("--list")
}

func userCommands(users func(args ...string)) {
	alice := func(args ...string) { users(append([]string{"--entity-name", "alice"}, args...)...) }
	alice("--alter", "--add-config", "SCRAM-SHA-256=[iterations=8192,password=alice-secret]")
	alice("--alter", "--add-config", "SCRAM-SHA-256=[password=alice-secret],SCRAM-SHA-512=[password=alice-secret]")
	alice("--alter", "--add-config", "SCRAM-SHA-512=[password=alice-secret]")
	alice("--alter", "--add-config", "producer_byte_rate=1048576")
	alice("--alter", "--add-config", "SCRAM-SHA-256=alice-secret")
	alice("--alter", "--add-config", "SCRAM-SHA-256=[iterations=100,password=alice-secret]")
	alice("--alter", "--add-config", "SCRAM-SHA-256=[iterations=100000,password=alice-secret]")
	alice("--alter", "--add-config", "SCRAM-SHA-1=[password=alice-secret]")
	alice("--describe")
	users("--describe")
	alice("--alter", "--delete-config", "SCRAM-SHA-512")
	alice("--alter", "--delete-config", "SCRAM-SHA-512")
	alice("--describe")
	users("--describe", "--entity-name", "nobody")
}

// consoles writes and reads as a user that gets its permissions step by step.
func consoles(x *transcript, as func(file, class string, args ...string), admin, alice string) {
	as(admin, topicCommand, "--create", "--topic", "orders", "--partitions", "1", "--replication-factor", "1")
	as(alice, topicCommand, "--list")
	as(alice, topicCommand, "--describe", "--topic", "orders")
	as(alice, topicCommand, "--create", "--topic", "mine")
	produce := func(line string) {
		r := tryTool(x.t, x.b, strings.NewReader(line+"\n"), consoleProducer, "--command-config", alice, "--topic", "orders")
		x.note("ConsoleProducer", withoutRetries(r.stdout+r.stderr))
	}
	consume := func(args ...string) {
		r := x.jvm.run(x.b, consoleConsumer, append(args, "--command-config", alice, "--topic", "orders", "--from-beginning", "--max-messages", "1", "--timeout-ms", "60000")...)
		x.note("ConsoleConsumer", withoutRetries(r.stdout+"\n"+r.stderr))
	}
	produce("refused")
	as(admin, aclCommand, "--add", "--allow-principal", "User:alice", "--producer", "--topic", "orders")
	produce("an order")
	consume("--group", "shop")
	as(admin, aclCommand, "--add", "--allow-principal", "User:alice", "--consumer", "--topic", "orders", "--group", "sh", "--resource-pattern-type", "prefixed")
	consume("--group", "shop")
	as(alice, consumerGroupCommand, "--list")
	as(alice, consumerGroupCommand, "--describe", "--group", "shop", "--offsets")
	as(alice, topicCommand, "--list")
	refused := x.jvm.run(x.b, aclCommand, "--command-config", alice, "--list")
	x.note("AclCommand as ALICE", internal.ReplaceAllString(refused.stdout+refused.stderr, "Cluster authorization failed"))
	as(alice, configCommand, "--describe", "--entity-type", "users")
}

var (
	logged = regexp.MustCompile(`^\S+ (WARN|ERROR) `)
	// Where others have an error message, Kafka prints the internal state of a request.
	internal = regexp.MustCompile(`Request Request\(.*\) needs DESCRIBE permission`)
)

// withoutRetries returns the different lines of a text, without messages whose number depends on
// how often a client has tried.
func withoutRetries(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		if !logged.MatchString(line) && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}

var tokenRow = regexp.MustCompile(`(?m)^(\S{22})\s+(\S{88})\s`)

func tokenCommands(t *testing.T, x *transcript, b *compat.Secured, admin, alice string) {
	create := func(file string, args ...string) (id, hmac string) {
		args = append([]string{"--command-config", file, "--create"}, args...)
		r := x.jvm.run(x.b, delegationTokenCommand, args...)
		if m := tokenRow.FindStringSubmatch(r.stdout); m != nil {
			id, hmac = m[1], m[2]
			x.names = append(x.names, id, "TOKEN", hmac, "HMAC")
		}
		x.note("DelegationTokenCommand "+strings.Join(args, " "), r.stdout+"\n"+r.stderr)
		return id, hmac
	}
	tokens := func(file string, args ...string) {
		x.tool(delegationTokenCommand, append([]string{"--command-config", file}, args...)...)
	}
	id, hmac := create(alice, "--max-life-time-period", "-1", "--renewer-principal", "User:bob")
	create(admin, "--max-life-time-period", "-1", "--owner-principal", "User:carol")
	tokens(admin, "--describe")
	tokens(alice, "--describe")
	tokens(alice, "--describe", "--owner-principal", "User:alice")
	tokens(alice, "--describe", "--owner-principal", "User:carol")
	tokens(admin, "--describe", "--owner-principal", "User:carol", "--owner-principal", "User:alice")
	token := commandConfig(t, b, id, hmac, ` tokenauth="true"`)
	x.names = append(x.names, token, "CONFIG")
	x.tool(topicCommand, "--command-config", token, "--list")
	tokens(token, "--create", "--max-life-time-period", "-1")
	tokens(alice, "--renew", "--renew-time-period", "-1", "--hmac", hmac)
	tokens(alice, "--renew", "--renew-time-period", "-1", "--hmac", "bm9uZQ==")
	tokens(alice, "--expire", "--expiry-time-period", "-1", "--hmac", hmac)
	tokens(alice, "--describe", "--owner-principal", "User:alice")
	r := x.jvm.run(x.b, topicCommand, "--command-config", token, "--list")
	x.note("TopicCommand with an expired token", withoutRetries(r.stdout+r.stderr))
}
