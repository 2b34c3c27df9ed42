package tools

import (
	"bytes"
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

// runnable finds examples: a filter or a complete configuration file, followed by commands. Text
// may come between them.
var runnable = regexp.MustCompile("```yaml\n((?:[^`].*\n)*)```\n(?:\n|[^`#\n].*\n)+```console\n((?:[^`].*\n)*)```")

// The test runs the examples on the page of each filter: it starts a proxy with the settings, and
// the commands must print what the page shows. A line with three dots stands for any number of
// lines, and three dots within a line for the rest of the line.
func TestFilterPages(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	pages, err := filepath.Glob(filepath.Join(root, "docs/reference/filters/*.md"))
	if err != nil || len(pages) < 7 {
		t.Fatalf("found %d pages in docs/reference/filters, want at least 7 (error: %v)", len(pages), err)
	}
	for _, page := range pages {
		t.Run(strings.TrimSuffix(filepath.Base(page), ".md"), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			examples := runnable.FindAllSubmatch(text, -1)
			if len(examples) == 0 {
				t.Fatal("the page has no example: want a block of yaml, followed by a block of console")
			}
			for _, example := range examples {
				runPage(t, string(example[1]), string(example[2]))
			}
		})
	}
}

// pageUsers log in with a file for kcat, such as bob.conf, if a page uses one.
var pageUsers = []string{"alice", "bob"}

func runPage(t *testing.T, settings, session string) {
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	b := compat.Start(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "proxy.yaml")
	config := "clusters:\n- upstream: ['" + b.Addr + "']\n  listen: 127.0.0.1:0\n  filters:\n  " + strings.ReplaceAll(settings, "\n", "\n  ")
	if strings.HasPrefix(settings, "clusters:") {
		config = strings.NewReplacer("localhost:9092", "'"+b.Addr+"'", "localhost:19092", "127.0.0.1:0").Replace(settings)
	}
	config = strings.ReplaceAll(config, "file: ", "file: "+dir+"/")
	second := ""
	if strings.Contains(config, "kafka-new:9092") {
		second = compat.Start(t).Addr
		config = strings.ReplaceAll(config, "kafka-new:9092", second)
	}
	if strings.Contains(session, ".conf ") {
		config += "\n  sasl: {users: [{name: " + strings.Join(pageUsers, ", password: secret}, {name: ") + ", password: secret}]}\n"
	}
	keys := "2026-12 " + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte("k"), 32)) + "\n"
	for name, text := range map[string]string{file: config, filepath.Join(dir, "keys.txt"): keys} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	address := compat.StartProxy(t, "--config", file)[""]
	for _, name := range pageUsers {
		text := "bootstrap.servers=" + address + "\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
			"sasl.username=" + name + "\nsasl.password=secret\n"
		if err := os.WriteFile(filepath.Join(dir, name+".conf"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	addrs := strings.NewReplacer("kafka:9092", b.Addr, "kafka-new:9092", second, "proxy:19092", address,
		"localhost:9092", b.Addr, "localhost:19092", address)
	for _, step := range strings.Split("\n"+session, "\n$ ")[1:] {
		line, want, _ := strings.Cut(strings.TrimRight(step, "\n"), "\n")
		cmd := exec.Command("timeout", "60", "sh", "-c", addrs.Replace(line))
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
		out, _ := cmd.CombinedOutput() // the output shows whether the command failed
		pattern := strings.ReplaceAll(regexp.QuoteMeta(addrs.Replace(want)), `\.\.\.`, `.*`)
		if got := strings.TrimRight(string(out), "\n"); !regexp.MustCompile(`(?s)^` + pattern + `$`).MatchString(got) {
			t.Errorf("$ %s\n%s\nwant:\n%s", line, got, want)
		}
	}
}

// Java's Admin finds its topics and quotas in a refusal of the filter access. Otherwise the tools
// fail with a NullPointerException instead of the reason.
func TestAdminReadsRefusals(t *testing.T) {
	t.Parallel()
	b := compat.Start(t)
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	config := "clusters:\n- upstream: ['" + b.Addr + "']\n  listen: 127.0.0.1:0\n  filters:\n" +
		"  - access: {rules: [{clients: [adminclient*], keys: [AlterClientQuotas, DescribeTopicPartitions]}]}\n"
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	kcat(t, b, strings.NewReader("x"), "-P", "-t", "orders")
	proxied := &compat.Broker{Addr: compat.StartProxy(t, "--config", file)[""]}
	refused(t, proxied, "ClusterAuthorizationException", "org.apache.kafka.tools.TopicCommand", "--describe", "--topic", "orders")
	refused(t, proxied, "ClusterAuthorizationException", "org.apache.kafka.tools.ConfigCommand",
		"--alter", "--entity-type", "clients", "--entity-name", "c", "--add-config", "producer_byte_rate=1000")
}
