package commands

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

// startSecured starts a broker that checks permissions. Clients without a login may do everything.
func startSecured(t *testing.T) shell {
	b := brokertest.Start(t, brokertest.Set("super.users", "User:ANONYMOUS"),
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	return shell{t, Options{Server: b.Addr()}}
}

// try runs a command, and returns its output and its error.
func (s shell) try(input string, command func(context.Context, *Session) error) string {
	s.Helper()
	var out, errs bytes.Buffer
	c, err := Connect(s.Context(), s.Options, Streams{strings.NewReader(input), &out, &errs})
	if err != nil {
		s.Fatal(err)
	}
	defer c.Close()
	text := ""
	if err := command(s.Context(), c); err != nil {
		text = "error: " + err.Error() + "\n"
	}
	return strings.ReplaceAll(out.String()+errs.String()+text, s.Server, "SERVER")
}

func TestUsers(t *testing.T) {
	sh := startSecured(t)
	set := func(input, name string, replace bool, from Secret) string {
		return sh.try(input, func(ctx context.Context, s *Session) error {
			return s.SetPassword(ctx, name, replace, from)
		})
	}
	show := func(args ...string) string {
		return sh.try("", func(ctx context.Context, s *Session) error { return s.ShowUsers(ctx, args) })
	}
	remove := func(names ...string) string {
		return sh.try("", func(ctx context.Context, s *Session) error { return s.DeleteUsers(ctx, names) })
	}
	sh.want(show(), "SERVER: 0 users with a password\n\nTo add a user, run: weir users add alice -b SERVER\n")
	sh.want(set("secret\n", "alice", false, Secret{}), "SERVER: user alice added\n")
	sh.want(set("other\n", "alice", false, Secret{}), "error: user alice already exists at SERVER: weir users "+
		"set-password alice -b SERVER changes the password\n")
	sh.want(set("other\n", "alice", true, Secret{}), "SERVER: password of user alice changed\n")
	sh.want(set("secret\n", "bob", true, Secret{}), "error: user bob does not exist at SERVER: weir users -b SERVER lists the users, and "+
		"weir users add bob -b SERVER adds it\n")
	sh.want(set("\n", "bob", false, Secret{}), "error: the password in standard input is empty\n")
	sh.want(set("a\nb\n", "bob", false, Secret{}), "error: standard input has several lines: it must contain only the password\n")
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("secret\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	sh.want(set("", "bob\x1b[2J", false, Secret{File: file}), "SERVER: user bob\x1b[2J added\n")
	if text := set("", "carl", false, Secret{Text: "x"}); !strings.Contains(text, "Warning: a password after --password is visible") {
		t.Errorf("no warning about a password in the command line:\n%s", text)
	}
	sh.want(show("list"), "SERVER: 3 users with a password\n\nUSER     LOGS IN WITH\n"+
		"alice    SCRAM-SHA-256, SCRAM-SHA-512\nbob\x1b[2J  SCRAM-SHA-256, SCRAM-SHA-512\n"+
		"carl     SCRAM-SHA-256, SCRAM-SHA-512\n")
	sh.want(show("alice"), "SERVER: user alice, authenticates with SCRAM-SHA-256, SCRAM-SHA-512, 0 ACLs\n\n"+
		"To grant the user a permission, run: weir acls allow alice read --topic orders -b SERVER\n")
	sh.want(show("dora"), "error: user dora does not exist at SERVER: weir users -b SERVER lists the users, and weir users add dora -b SERVER adds it\n")
	dry := sh
	dry.DryRun = true
	sh.want(dry.try("", func(ctx context.Context, s *Session) error {
		return s.DeleteUsers(ctx, []string{"carl"})
	}), "SERVER: user carl would be deleted\n")
	sh.want(remove("carl", "dora"), "error: nothing was changed: user dora does not exist at SERVER: weir users -b SERVER lists "+
		"the users, and weir users add dora -b SERVER adds it\n")
	sh.want(remove("carl"), "SERVER: user carl deleted\n")
	asJSON := sh
	asJSON.JSON = true
	sh.want(strings.Join(strings.Fields(asJSON.try("", func(ctx context.Context, s *Session) error {
		return s.ShowUsers(ctx, nil)
	})), ""), `[{"name":"alice","mechanisms":["SCRAM-SHA-256","SCRAM-SHA-512"]},`+
		`{"name":"bob\u001b[2J","mechanisms":["SCRAM-SHA-256","SCRAM-SHA-512"]}]`)
}

// A new user can log in with the password. The user of the brokers cannot be deleted.
func TestUsersLogIn(t *testing.T) {
	const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="NAME" password="hush";`
	admin := strings.ReplaceAll(login, "NAME", "admin")
	b := brokertest.Start(t, brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("security.inter.broker.protocol", "SASL_PLAINTEXT"),
		brokertest.Set("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
		brokertest.Set("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512"),
		brokertest.Set("listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config", admin))
	as := func(user string) shell {
		file := filepath.Join(t.TempDir(), user)
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=" +
			strings.ReplaceAll(login, "NAME", user) + "\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return shell{t, Options{Server: b.Addr(), Config: file}}
	}
	sh := as("admin")
	sh.want(sh.try("hush\n", func(ctx context.Context, s *Session) error {
		return s.SetPassword(ctx, "ada", false, Secret{})
	}), "SERVER: user ada added\n")
	dry := sh
	dry.DryRun = true
	dry.want(dry.try("", func(ctx context.Context, s *Session) error { return s.SetPassword(ctx, "admin", true, Secret{}) }),
		"SERVER: password of user admin would be changed\n")
	if text := sh.try("new\n", func(ctx context.Context, s *Session) error {
		return s.SetPassword(ctx, "admin", false, Secret{})
	}); !strings.Contains(text, "user admin already exists") {
		t.Errorf("the configured user is added again:\n%s", text)
	}
	if text := sh.try("hush\n", func(ctx context.Context, s *Session) error {
		return s.SetPassword(ctx, "admin", true, Secret{})
	}); !strings.Contains(text, "the brokers authenticate to each other as user admin") {
		t.Errorf("no note about the user of the brokers:\n%s", text)
	}
	sh.want(as("ada").try("", func(ctx context.Context, s *Session) error { return s.ShowUsers(ctx, nil) }),
		"SERVER: 2 users with a password\n\nUSER   LOGS IN WITH                  NOTE\nada    SCRAM-SHA-256, SCRAM-SHA-512\n"+
			"admin  SCRAM-SHA-256, SCRAM-SHA-512  the brokers log in to each other as this user\n")
	if text := dry.try("", func(ctx context.Context, s *Session) error {
		return s.DeleteUsers(ctx, []string{"admin"})
	}); !strings.Contains(text, "cannot delete user admin, because it could then authenticate with the password in listener.name.") {
		t.Errorf("the configured user would be deleted:\n%s", text)
	}
	sh.want(sh.try("", func(ctx context.Context, s *Session) error { return s.ShowACLs(ctx, nil, Resources{}) }),
		"error: authorization is disabled, because the brokers have no authorizer.class.name, so all operations are allowed\n")
}
