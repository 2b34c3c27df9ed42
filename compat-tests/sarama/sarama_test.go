package sarama

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	compat "weir/compat-tests"
)

const (
	// regular expression of the tests to run; the default is all
	envRun  = "WEIR_COMPAT_SARAMA"
	envKeep = "WEIR_COMPAT_SARAMA_KEEP" // folder for the output and the brokers' logs

	module    = "github.com/IBM/sarama"
	toxiproxy = "github.com/Shopify/toxiproxy/v2/cmd/server@v2.13.0"
	// The newest version of Kafka that this release of sarama is tested with. The suite chooses its
	// tests and the paths of Kafka's tools by it. The tools themselves are those of kafka.sh.
	release = "4.3.1"
	brokers = 5
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "docker" {
		os.Exit(docker(os.Args[1:]))
	}
	compat.Main(m)
}

// The functional tests of sarama pass, except those in suite.txt.
func TestFunctional(t *testing.T) {
	dir := t.TempDir()
	suite := buildSuite(t, dir)
	c := compat.StartCluster(t, compat.ClusterConfig{
		Brokers: brokers,
		// These are the settings in the suite's docker-compose.yml that differ from Kafka's default
		// configuration.
		Settings: []string{
			"default.replication.factor=2", "offsets.topic.replication.factor=2", "transaction.state.log.replication.factor=2",
			"transaction.state.log.min.isr=1",
			"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector", "auto.create.topics.enable=false",
			"group.initial.rebalance.delay.ms=0",
		},
		Each:    func(i int) []string { return []string{fmt.Sprintf("broker.rack=%d", i+1)} },
		Outside: func(i int) string { return fmt.Sprintf("localhost:%d", 29091+i) },
	})
	startToxiproxy(t, dir, c)
	output := runSuite(t, dir, suite, c)
	if folder := os.Getenv(envKeep); folder != "" {
		keep(t, filepath.Join(folder, "sarama.out"), output)
		for i, b := range c {
			keep(t, filepath.Join(folder, fmt.Sprintf("broker-%d.log", i+1)), b.Log())
		}
	}
	check(t, output)
}

func keep(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Error(err)
	}
}

// buildSuite compiles the suite with the dependencies of its own go.mod. It works on a copy,
// because the module cache is read-only.
func buildSuite(t *testing.T, dir string) string {
	t.Helper()
	source := strings.TrimSpace(goTool(t, "", "list", "-m", "-f", "{{.Dir}}", module))
	copied, binary := filepath.Join(dir, "source"), filepath.Join(dir, "sarama.test")
	if err := os.CopyFS(copied, os.DirFS(source)); err != nil {
		t.Fatal(err)
	}
	goTool(t, copied, "test", "-c", "-tags", "functional", "-o", binary, ".")
	return binary
}

func goTool(t *testing.T, dir string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	if args[0] == "install" {
		cmd.Env = append(os.Environ(), "GOBIN="+dir)
	}
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, stderr.String())
	}
	return string(out)
}

// startToxiproxy starts toxiproxy in front of the brokers, and returns when it listens.
func startToxiproxy(t *testing.T, dir string, c compat.Cluster) {
	t.Helper()
	type proxy struct {
		Name     string `json:"name"`
		Listen   string `json:"listen"`
		Upstream string `json:"upstream"`
		Enabled  bool   `json:"enabled"`
	}
	var proxies []proxy
	for i, b := range c {
		proxies = append(proxies, proxy{fmt.Sprintf("kafka%d", i+1), fmt.Sprintf("127.0.0.1:%d", 29091+i), b.Outside, true})
	}
	text, err := json.Marshal(proxies)
	if err != nil {
		t.Fatal(err)
	}
	config := filepath.Join(dir, "toxiproxy.json")
	keep(t, config, string(text))
	goTool(t, dir, "install", toxiproxy)
	cmd := exec.Command(filepath.Join(dir, "server"), "-config", config)
	compat.Begin(t, cmd)
	for range 200 {
		if dial("127.0.0.1:8474") && dial(fmt.Sprintf("127.0.0.1:%d", 29090+brokers)) {
			return
		}
		time.Sleep(50 * time.Millisecond) // toxiproxy does not report when it listens
	}
	t.Fatal("toxiproxy does not listen: are the ports 8474 and 29091 to 29095 free?")
}

// runSuite runs the suite, serves the requests of its docker command, and returns its output.
func runSuite(t *testing.T, dir, suite string, c compat.Cluster) string {
	t.Helper()
	d := serveDocker(t, dir, c)
	pattern := os.Getenv(envRun)
	if pattern == "" {
		pattern = "."
	}
	cmd := exec.Command(suite, "-test.v", "-test.timeout", "15m", "-test.run", pattern)
	cmd.Dir = filepath.Join(dir, "source")
	cmd.Env = append(os.Environ(), "KAFKA_VERSION="+release, "PATH="+d.bin+":"+os.Getenv("PATH"), envSocket+"="+d.socket)
	cmd.SysProcAttr = compat.DieWithParent()
	output := filepath.Join(dir, "output")
	file, err := os.Create(output)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cmd.Stdout, cmd.Stderr = file, file
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case a := <-d.asked:
			a.done <- a.do(t, c)
		case <-ended: // the output contains the results
			text, err := os.ReadFile(output)
			if err != nil {
				t.Fatal(err)
			}
			return string(text)
		}
	}
}

var verdict = regexp.MustCompile(`(?m)^--- (PASS|FAIL|SKIP): (\S+)`)

// check compares the results with suite.txt.
func check(t *testing.T, output string) {
	t.Helper()
	known := exceptions(t)
	results := map[string]string{}
	for _, m := range verdict.FindAllStringSubmatch(output, -1) {
		results[m[2]] = m[1]
	}
	count := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(results)) {
		count[results[name]]++
		switch reason, is := known[name]; {
		case results[name] == "FAIL" && !is:
			t.Errorf("%s fails", name)
		case results[name] == "FAIL":
			t.Logf("%s fails: %s", name, reason)
		case is && results[name] == "PASS":
			t.Logf("%s passes now: remove it from suite.txt, which says: %s", name, reason)
		}
	}
	if count["PASS"] == 0 || strings.Contains(output, "\npanic: ") {
		t.Errorf("the suite did not complete:\n%s", output[max(0, len(output)-4000):])
	}
	if t.Failed() {
		t.Logf("%s", strings.Join(reasons(output), "\n"))
	}
	t.Logf("%v", count)
}

var failure = regexp.MustCompile(`(?m)^ *--- FAIL: .*\n(?: +\S+_test\.go:.*\n|        .*\n)*|^ +Error: .*\n`)

// reasons returns the last failures in the output.
func reasons(output string) []string {
	all := failure.FindAllString(output, -1)
	return all[max(0, len(all)-50):]
}

// exceptions reads suite.txt, and returns the reasons by test name.
func exceptions(t *testing.T) map[string]string {
	text, err := os.ReadFile("suite.txt")
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if name, reason, ok := strings.Cut(strings.TrimSpace(line), " "); ok && name != "#" {
			known[name] = strings.TrimSpace(reason)
		}
	}
	return known
}
