package console

import (
	"bufio"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// start runs a broker as a new user does, and returns the address of the page and that for clients.
func start(t *testing.T, settings ...string) (page, clients string) {
	t.Helper()
	_, page, clients = startBroker(t, settings...)
	return page, clients
}

func startBroker(t *testing.T, settings ...string) (cmd *exec.Cmd, page, clients string) {
	t.Helper()
	args := []string{"broker", "--set", "http.listeners=127.0.0.1:0", "--set", "log.dirs=" + t.TempDir()}
	for _, s := range append([]string{"listeners=PLAINTEXT://127.0.0.1:0"}, settings...) {
		args = append(args, "--set", s)
	}
	cmd, ready := begin(t, args...)
	page, clients = regexp.MustCompile(`http://\S+[0-9]`).FindString(ready), regexp.MustCompile(`127\.0\.0\.1:[0-9]+`).FindString(ready)
	if page == "" {
		t.Fatalf("the ready line names no page: %q", ready)
	}
	return cmd, page, clients
}

// begin runs weir until the test ends, and returns the first line that it prints.
func begin(t *testing.T, args ...string) (cmd *exec.Cmd, ready string) {
	t.Helper()
	cmd = weir(t, args...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	compat.Begin(t, cmd)
	lines := bufio.NewReader(out)
	ready, _ = lines.ReadString('\n')
	go func() { _, _ = io.Copy(io.Discard, lines) }()
	return cmd, ready
}

func weir(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	return exec.Command(binary, args...)
}

// produce writes lines to a topic, which it creates if there is none. With a tab, what is before it
// is the key.
func produce(t *testing.T, clients, topic string, lines ...string) {
	t.Helper()
	_ = weir(t, "topics", "create", topic, "-b", clients).Run() // fails if the topic exists
	cmd := weir(t, "produce", topic, "-b", clients)
	if strings.Contains(lines[0], "\t") {
		cmd.Args = append(cmd.Args, "--keys")
	}
	cmd.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// A new user opens the page of the ready line, and sees a record that is written now.
func TestNewUser(t *testing.T) {
	page, clients := start(t)
	b := open(t, page)
	b.visit("/")
	b.sees("No topics yet")
	produce(t, clients, "first", "hello")
	b.sees("first") // without loading the page again
	b.do(chromedp.Click(chromedp.CSS(`a[href="/topics/first"]`)))
	b.sees("hello")
	produce(t, clients, "first", "and now this")
	b.sees("and now this")
}

// Every page fits, in both themes, on a desktop and on a telephone.
func TestLooks(t *testing.T) {
	page, clients := start(t, "num.partitions=6")
	openShop(t, clients)
	b := open(t, page)
	b.visit("/")
	b.until("the chart has a few points", func() bool { return b.eval(`document.querySelector("polyline")?.points.length > 5`) == "true" })
	b.everyLook("topics")
	long := "a-topic-with-a-name-that-is-much-longer-than-others-" + strings.Repeat("x", 150)
	produce(t, clients, long, strings.Repeat("long", 50000))
	for _, p := range []struct{ name, path, want string }{
		{"long names", "/", "a-topic-with"}, {"records", "/topics/orders", "customer-"}, {"record", "/topics/payments/0/1", "Records of this trace"},
		{"partitions", "/topics/orders/partitions", "cannot be removed"}, {"usage", "/topics/orders/usage", "The newest"},
		{"settings", "/topics/customers/settings", "retention.ms"},
		{"produce", "/topics/orders/produce", "Produce the record"}, {"groups", "/groups", "billing"}, {"group", "/group?id=billing", "billing-2"},
		{"idle group", "/group?id=warehouse", "The group has no active members"}, {"group settings", "/group/settings?id=billing&edit=share.auto.offset.reset", "Valid values:"}, {"users", "/users", "No users yet"}, {"acls", "/acls", "no authorizer"},
		{"findings", "/findings", "Findings"},
		{"create", "/create", "Configs, one per line"}, {"delete", "/topics/orders/delete", "This cannot be undone."}, {"long", "/topics/" + long, "longlong"},
		{"nothing", "/topics/orders?text=nowhere", "Nothing found"}, {"error", "/topics/other", "Topic other does not exist."}, {"no page", "/other", "Page not found."},
	} {
		b.visit(p.path)
		b.sees(p.want)
		b.everyLook(p.name)
	}
}
