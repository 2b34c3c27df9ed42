package console

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	protocol "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	compat "weir/compat-tests"
)

// withLogin are the settings of a broker where the user admin has the password a and may do
// everything, and ada has the password b.
var withLogin = []string{
	"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.enabled.mechanisms=PLAIN",
	`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="a" user_admin="a" user_ada="b";`,
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
}

// Every action works in both themes, with a login and without one.
func TestActions(t *testing.T) {
	for _, login := range []bool{false, true} {
		name, opts := "open", []kgo.Opt{kgo.ClientID("billing")}
		var settings []string
		if login {
			name, settings = "login", withLogin
			opts = append(opts, kgo.SASL(plain.Auth{User: "admin", Pass: "a"}.AsMechanism()))
		}
		t.Run(name, func(t *testing.T) {
			page, clients := start(t, settings...)
			b := open(t, page)
			if login {
				b.visit("/")
				b.fill("Log in", "user", "admin", "password", "a")
				b.sees("No topics yet")
			}
			for _, theme := range []string{"light", "dark"} {
				b.look(theme, 1280, 900)
				c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(clients), kgo.DefaultProduceTopic("orders"))...)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				b.topicActions()
				b.recordActions()
				b.emptyActions()
				b.groupActions(c)
				b.traceActions(c)
				b.accessActions(login)
				b.visit("/topics/orders/delete")
				b.fill("Delete")
				b.sees("The topic was deleted.")
			}
		})
	}
}

// topicActions creates a topic and changes it.
func (b *browser) topicActions() {
	b.Helper()
	b.visit("/create")
	b.fill("Create", "name", "no good")
	b.sees("Topic name is invalid")
	b.fill("Create", "name", "orders", "partitions", "2", "settings", "retention.ms=1000000000")
	b.sees("The topic was created.")
	b.visit("/topics/orders/settings")
	b.fill("Search", "search", "cleanup")
	b.click(`a[href*="edit=cleanup.policy"]`)
	b.sees("Valid values: a list of compact, delete")
	b.everyLook("setting")
	b.fill("Change", "value", "compact")
	b.fill("Change the config")
	b.sees("This topic overrides 2 configs")
	b.visit("/topics/orders/settings?edit=cleanup.policy")
	b.fill("Reset to default")
	b.fill("Change the config")
	b.sees("This topic overrides 1 config")
	b.click(`a[href="/create?like=orders"]`)
	b.fill("Create", "name", "returns")
	b.sees("The topic was created.")
	b.visit("/topics/returns/settings")
	b.sees("This topic overrides 1 config")
	b.visit("/topics/returns/delete")
	b.fill("Delete")
	b.sees("The topic was deleted.")
	b.visit("/topics/orders/partitions")
	b.fill("Add partitions", "partitions", "3")
	b.sees("The partitions were added.")
	b.visit("/")
	b.do(chromedp.KeyEvent("/"))
	if at := b.eval("document.activeElement.id"); at != "search" {
		b.Errorf("the key / moved to %q", at)
	}
	// chromedp types the / although the page prevents it
	b.eval("document.activeElement.value = ''")
	b.do(chromedp.KeyEvent("nowhere" + kb.Enter))
	b.sees("No topic contains “nowhere”")
}

// recordActions writes a record that tries to be markup, finds it and downloads it.
func (b *browser) recordActions() {
	b.Helper()
	value := `<script>document.title="bad"</script><img src=x onerror="document.title='bad'">` + "\u202e\x1b[31m"
	b.visit("/topics/orders/produce")
	b.fill("Produce the record", "key", "<b>key</b>", "value", value, "headers", "<i>a</i>: <u>b</u>")
	b.sees("The record was produced.")
	b.sees(`\u202e\x1b[31m`)
	b.sees("<i>a</i>")
	if found := b.eval(`document.querySelectorAll("main :is(script, img, b, i, u)").length + document.title`); !strings.HasPrefix(found, "0orders") {
		b.Errorf("a record became markup: %s", found)
	}
	b.visit("/topics/orders")
	b.fill("Show", "order", "oldest", "text", "onerror")
	b.sees("Found 1 record among 1 record.")
	b.click(".offset a")
	b.sees("Download the value")

	b.downloads(`a[href$="/value"]`, "orders-*.value", func(got string) bool { return got == value })
}

// downloads clicks on a link, and waits until the file with this name has the right contents.
func (b *browser) downloads(link, name string, isRight func(string) bool) {
	b.Helper()
	dir := b.TempDir()
	allow := protocol.SetDownloadBehaviorParams{Behavior: protocol.SetDownloadBehaviorBehaviorAllow, DownloadPath: dir}
	if _, err := chromedp.CallBrowser(b.ctx, protocol.SetDownloadBehavior, allow); err != nil {
		b.Fatal(err)
	}
	b.click(link)
	b.until("the file is downloaded", func() bool {
		files, _ := filepath.Glob(filepath.Join(dir, name))
		if len(files) == 0 {
			return false
		}
		got, err := os.ReadFile(files[0])
		return err == nil && isRight(string(got))
	})
}

// emptyActions deletes the first record of a topic, and then the others.
func (b *browser) emptyActions() {
	b.Helper()
	b.visit("/topics/orders/produce")
	b.fill("Produce the record", "value", "another", "partition", "0")
	b.sees("The record was produced.")
	b.visit("/topics/orders/produce")
	b.fill("Produce the record", "value", "the last", "partition", "0")
	b.sees("The record was produced.")
	b.visit("/topics/orders/partitions")
	b.click(`a[href="/topics/orders/empty"]`)
	b.fill("Preview", "to", "offset", "at", "1")
	b.sees("It cannot be undone.")
	b.everyLook("empty")
	b.fill("Delete the records")
	b.sees("The records were deleted.")
	b.visit("/topics/orders/empty")
	b.fill("Preview", "to", "end")
	b.fill("Delete the records")
	b.sees("The records were deleted.")
	b.visit("/topics/orders/empty")
	b.fill("Preview", "to", "end")
	b.sees("No records match.")
}

// groupActions moves a group and deletes it.
func (b *browser) groupActions(c *kgo.Client) {
	b.Helper()
	if _, err := kadm.NewClient(c).CommitOffsets(b.ctx, "billing", kadm.Offsets{"orders": {0: {Topic: "orders"}}}); err != nil {
		b.Fatal(err)
	}
	b.visit("/groups")
	b.eval(`window.isOld = true`)
	b.do(chromedp.SendKeys(chromedp.CSS("#search"), "bill"+kb.Enter))
	// A click on the old page would be lost.
	b.until("the search has replaced the page", func() bool { return b.eval(`"isOld" in window`) == "false" })
	b.sees("Consumer groups")
	b.sees("orders")
	b.click(`a[href="/group?id=billing"]`)
	b.sees("Preview")
	b.fill("Preview", "to", "end")
	b.sees("Reset to these offsets?")
	b.fill("Reset offsets")
	b.sees("The offsets were reset.")
	b.click(`a[href="/group/delete?id=billing"]`)
	b.fill("Delete the group")
	b.sees("The group was deleted.")
}

// traceActions watches the requests of a client while it sends them, until the button Stop.
func (b *browser) traceActions(c *kgo.Client) {
	b.Helper()
	send := func() {
		if err := c.ProduceSync(b.ctx, kgo.StringRecord("a secret")).FirstErr(); err != nil {
			b.Fatal(err)
		}
	}
	b.visit("/trace")
	b.fill("Trace", "client", "billing")
	b.sees("Waiting for requests from billing")
	b.until("the page shows a request", func() bool { send(); return b.shows("Produce v") })
	b.click("#trace summary")
	b.sees("Request ")
	b.sees("from 127.0.0.1:")
	if text := b.eval(`document.getElementById("trace").textContent`); !strings.Contains(text, "orders") || strings.Contains(text, "a secret") {
		b.Errorf("the page must show the topic and not the record: %s", text)
	}
	b.everyLook("trace")
	b.fill("Stop")
	b.sees("Stopped.")
	const lines = `document.getElementById("trace").childElementCount`
	before := b.eval(lines)
	send()
	if now := b.eval(lines); now != before {
		b.Errorf("the page has %s requests after Stop, and had %s", now, before)
	}
	b.fill("Resume")
	b.until("the page shows more requests", func() bool { send(); return b.eval(lines) != before })
}

// accessActions adds and deletes users and, if the cluster has an authorizer, ACLs.
func (b *browser) accessActions(authorizer bool) {
	b.Helper()
	b.visit("/users")
	b.click(`a[href="/users/new"]`)
	b.sees("Add the user")
	b.everyLook("new user")
	b.fill("Add the user", "name", "grace", "password", "secret")
	b.sees("The password of grace was set.")
	b.click(`a[href="/users/new?name=grace"]`)
	b.sees("Change the password of grace?")
	b.fill("Change the password", "password", "other")
	b.sees("SCRAM-SHA-512")
	b.click(`a[href="/users/delete?name=grace"]`)
	b.fill("Delete the user")
	b.sees("No users yet")
	b.visit("/quotas")
	b.fill("Set quota", "user", "grace", "value", "10MB")
	b.sees("10 MB per second")
	b.everyLook("quotas")
	b.click(`a[href^="/quotas/delete"]`)
	b.fill("Remove the quota")
	b.sees("No quotas yet")
	b.visit("/acls")
	if !authorizer {
		b.sees("Authorization is disabled")
		return
	}
	b.fill("Add", "principal", "ada", "operation", "describe", "name", "orders")
	b.sees("The ACL was added.")
	b.sees("User:ada")
	b.everyLook("rules")
	b.click(`a[href^="/acls/delete"]`)
	b.fill("Delete the ACL")
	b.sees("The ACL was deleted.")
	b.sees("No ACLs yet")
}

// Users see what they may see, and log in and out.
func TestLogin(t *testing.T) {
	page, _ := start(t, withLogin...)
	b := open(t, page)
	b.visit("/login")
	b.sees("User name")
	b.visit("/acls")
	b.fill("Log in", "user", "admin", "password", "wrong")
	b.sees("Authentication failed: wrong user name or password.")
	b.everyLook("login")
	b.fill("Log in", "user", "admin", "password", "a")
	b.sees("No ACLs yet")
	b.fill("Add", "principal", "ada", "operation", "describe", "name", "orders")
	b.sees("The ACL was added.")
	b.visit("/create")
	b.fill("Create", "name", "orders")
	b.sees("The topic was created.")
	b.click("header form button")
	b.sees("Log in")
	b.visit("/topics/orders/delete")
	b.fill("Log in", "user", "ada", "password", "b")
	b.sees("Your user lacks Delete on the topic.")
	b.visit("/users?done=user") // as after an action that the user may do
	b.sees("The result cannot be shown")
	b.everyLook("unshown")
	b.visit("/trace?client=billing")
	b.sees("a user needs Alter on the cluster")
}

// A user chooses the file with the certificate, if the broker wants one of each client.
func TestCertificate(t *testing.T) {
	files := compat.NewCertificates(t, t.TempDir())
	page, _ := start(t, "listeners=SSL://127.0.0.1:0", "security.inter.broker.protocol=SSL", "ssl.client.auth=required", "ssl.keystore.type=PEM",
		"ssl.keystore.location="+files.Server, "ssl.truststore.type=PEM", "ssl.truststore.location="+files.CA)
	b := open(t, page)
	b.visit("/users")
	b.everyLook("certificate")
	b.do(chromedp.SetUploadFiles(chromedp.CSS(`[name="certificate"]`), []string{files.CA}))
	b.fill("Log in")
	b.sees("Choose PEM files with a certificate and its private key")
	b.do(chromedp.SetUploadFiles(chromedp.CSS(`[name="certificate"]`), []string{files.Client}))
	b.fill("Log in")
	b.sees("No users yet")
	b.sees("CN=client")
}
