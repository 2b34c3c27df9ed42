package compat

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const suiteModule = "github.com/twmb/franz-go"

// SuitePackage is the package with the tests of franz-go's client.
const SuitePackage = suiteModule + "/pkg/kgo"

// Edit replaces a text in a file of franz-go's suite: the old text, which must occur once, and the
// new text.
type Edit [2]string

// waitForWantedTopics fixes a test that waits for records of two topics. The test also reads the
// internal topic of the group coordinator, and ends after records of any two of the three. So it
// fails one time in ten, also on three brokers of Apache Kafka.
var waitForWantedTopics = Edit{`if len(ft.Records()) > 0 {
				seen[ft.Topic] = true`, `if len(ft.Records()) > 0 && slices.Contains(want, ft.Topic) {
				seen[ft.Topic] = true`}

// moreDeliveries lets the share groups of TestShareGroupETL deliver a record ten times. The
// consumers of that test release records and close with records that they have not read. So a
// record can reach the default limit of five deliveries without a consumer that accepts it. A
// broker then archives the record, as it should, and the test waits for it in vain.
var moreDeliveries = Edit{
	`"share.record.lock.duration.ms", "15000",`,
	`"share.record.lock.duration.ms", "15000", "share.delivery.count.limit", "10",`,
}

// slowTLS lets the test with a slow dialer run with KGO_TEST_TLS. The client refuses a dialer and a
// TLS configuration at the same time, so the dialer has to do the handshake.
var slowTLS = []Edit{
	{`opts = append(opts, DialTLSConfig(testCert))`, `opts = append(opts, clientOpt{func(c *cfg) {
			if c.dialFn == nil {
				c.dialTLS = testCert
			}
		}})`},
	{`return &slowConn{c}, nil`, `if testCert != nil {
		config := testCert.Clone()
		config.ServerName, _, _ = net.SplitHostPort(host)
		return tls.Client(&slowConn{c}, config), nil
	}
	return &slowConn{c}, nil`},
}

// EditSuite copies the module, edits files of SuitePackage, and returns a go.mod for -modfile that
// replaces the module with the copy. With -trimpath, the build cache recognizes the copy of an
// earlier run.
func EditSuite(t testing.TB, edits map[string][]Edit) string {
	t.Helper()
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	copied := filepath.Join(dir, "franz-go")
	modules := filepath.Join(dir, "go.mod")
	source := strings.TrimSpace(goTool(t, "list", "-m", "-f", "{{.Dir}}", suiteModule))
	if err := os.CopyFS(copied, os.DirFS(source)); err != nil {
		t.Fatal(err)
	}
	editFile(t, filepath.Join(copied, "pkg", "kgo", "consumer_test.go"), []Edit{waitForWantedTopics})
	editFile(t, filepath.Join(copied, "pkg", "kgo", "helpers_test.go"), slowTLS)
	editFile(t, filepath.Join(copied, "pkg", "kgo", "share_test.go"), []Edit{moreDeliveries})
	for file, edits := range edits {
		editFile(t, filepath.Join(copied, "pkg", "kgo", file), edits)
	}
	// The copy needs the same versions of the client's dependencies as this module.
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(filepath.Join(root, "compat-tests", name))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	goTool(t, "mod", "edit", "-replace", suiteModule+"="+copied, modules)
	return modules
}

func editFile(t testing.TB, file string, edits []Edit) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range edits {
		if n := bytes.Count(text, []byte(e[0])); n != 1 {
			t.Fatalf("the suite has changed: want this text once, but found it %d times in %s: %s",
				n, file, e[0])
		}
		text = bytes.Replace(text, []byte(e[0]), []byte(e[1]), 1)
	}
	if err := os.Remove(file); err != nil { // files from the module cache are read-only
		t.Fatal(err)
	}
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

func goTool(t testing.TB, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, stderr.String())
	}
	return string(out)
}

// SuiteTests returns the tests of franz-go's client that pass, in the order of their names. Tests
// that log in are among them only if login is set: the run then has to set the variables of
// Secured.SuiteLogin.
func SuiteTests(t testing.TB, login bool) []string {
	t.Helper()
	list := SuiteList(t)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(list)), func(name string) bool {
		return list[name] != "pass" && !(login && list[name] == "login")
	})
}

// SuiteList reads franz_suite.txt: the tests of franz-go's client that need a broker, each with
// "pass", "login" or what it needs.
func SuiteList(t testing.TB) map[string]string {
	t.Helper()
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "compat-tests", "franz_suite.txt"))
	if err != nil {
		t.Fatal(err)
	}
	list := map[string]string{}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, state, ok := strings.Cut(line, " ")
		state = strings.TrimSpace(state)
		if !ok || list[name] != "" ||
			state != "pass" && state != "login" && !strings.HasPrefix(state, "needs ") {
			t.Fatalf("franz_suite.txt: want a new test with \"pass\", \"login\" or "+
				"\"needs ...\", got: %s", line)
		}
		list[name] = state
	}
	return list
}
