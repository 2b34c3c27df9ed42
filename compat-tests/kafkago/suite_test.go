package kafkago

import (
	"cmp"
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

const (
	envRun  = "WEIR_COMPAT_KAFKAGO"      // a regular expression of tests to run; all by default
	envKeep = "WEIR_COMPAT_KAFKAGO_KEEP" // a folder for the output
	envDir  = "WEIR_COMPAT_KAFKAGO_DIR"  // the compiled tests; set in the namespace

	module = "github.com/segmentio/kafka-go"
)

// packages are those of the module whose tests talk to a broker.
var packages = []string{module, module + "/topics", module + "/compress", module + "/sasl"}

// settings are those of the module's docker-compose-400.yml. Weir and Kafka both understand them.
var settings = []string{
	"process.roles=broker,controller", "node.id=1", "controller.listener.names=CONTROLLER",
	"controller.quorum.voters=1@127.0.0.1:9094", "inter.broker.listener.name=PLAINTEXT",
	"listeners=CONTROLLER://127.0.0.1:9094,PLAINTEXT://127.0.0.1:9092,SASL://127.0.0.1:9093",
	"advertised.listeners=PLAINTEXT://localhost:9092,SASL://localhost:9093",
	"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT",
	"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
	"listener.name.sasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_adminplain=\"admin-secret\";",
	"listener.name.sasl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
	"listener.name.sasl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
	"super.users=User:adminscram;User:adminplain",
	"auto.create.topics.enable=true", "message.max.bytes=200000000",
}

func TestMain(m *testing.M) { compat.Main(m) }

// TestSuite runs all tests of packages. The tests that fail must be the ones in suite.txt.
func TestSuite(t *testing.T) {
	dir := t.TempDir()
	goTool(t, append([]string{"test", "-c", "-o", dir + "/"}, packages...)...)
	if version := os.Getenv("WEIR_COMPAT_KAFKA"); version != "" {
		// Maven cannot fetch jars in the namespace.
		script, err := compat.KafkaScript()
		if err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(script, "jars", version).CombinedOutput(); err != nil {
			t.Fatalf("the jars of Kafka %s: %v\n%s", version, err, out)
		}
	}
	cmd := compat.Isolated(t, os.Args[0], "-test.run=^TestInNamespace$", "-test.v", "-test.timeout=10m")
	cmd.Env = append(os.Environ(), envDir+"="+dir)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("the tests did not run to their end: %v\n%s", err, out[max(0, len(out)-4000):])
	}
	check(t, dir)
}

// TestInNamespace is the part of TestSuite that runs in the network namespace.
func TestInNamespace(t *testing.T) {
	dir := os.Getenv(envDir)
	if dir == "" {
		t.Skip("TestSuite starts it")
	}
	createUser(t, compat.StartOn(t, "9092", settings...))
	_, skipped := exceptions(t)
	for _, p := range packages {
		name := filepath.Base(p)
		file, err := os.Create(filepath.Join(dir, name+".out"))
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(filepath.Join(dir, name+".test"), "-test.v", "-test.timeout=8m",
			"-test.run="+cmp.Or(os.Getenv(envRun), "."), "-test.skip="+strings.Join(skipped, "|"))
		cmd.Dir = strings.TrimSpace(goTool(t, "list", "-f", "{{.Dir}}", p))
		// As in the module's own CI.
		cmd.Env = append(os.Environ(), "KAFKA_SKIP_NETTEST=1", "KAFKA_VERSION=3.7.0")
		cmd.Stdout, cmd.Stderr = file, file
		_ = cmd.Run() // check reads the verdicts
		file.Close()
	}
}

// createUser creates the user of the module's SASL tests, with a password for each mechanism.
func createUser(t *testing.T, b *compat.Broker) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for _, credential := range []kadm.UpsertSCRAM{
		{User: "adminscram", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "admin-secret-256"},
		{User: "adminscram", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "admin-secret-512"},
	} { // a request may alter a user only once
		altered, err := kadm.NewClient(client).AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{credential})
		if err == nil {
			err = altered.Error()
		}
		if err != nil {
			t.Fatalf("cannot create the user of the SASL tests: %v", err)
		}
	}
}

// verdict is a line of go test -v. Subtests are indented.
var verdict = regexp.MustCompile(`(?m)^ *--- (PASS|FAIL|SKIP): (\S+)`)

// check compares the verdicts with suite.txt.
func check(t *testing.T, dir string) {
	t.Helper()
	outcomes := map[string]compat.Outcome{}
	for _, p := range packages {
		text, err := os.ReadFile(filepath.Join(dir, filepath.Base(p)+".out"))
		if err != nil {
			t.Fatal(err)
		}
		if folder := os.Getenv(envKeep); folder != "" {
			if err := os.WriteFile(filepath.Join(folder, filepath.Base(p)+".out"), text, 0o644); err != nil {
				t.Error(err)
			}
		}
		if !regexp.MustCompile(`(?m)^(PASS|FAIL)$`).Match(text) {
			t.Errorf("the tests of %s did not run to their end:\n%s", p, text[max(0, len(text)-4000):])
		}
		maps.Copy(outcomes, outcomesOf(string(text)))
	}
	fail, _ := exceptions(t)
	compat.CheckOutcomes(t, fail, outcomes, os.Getenv(envRun) == "")
}

// exceptions reads suite.txt. A test that panics would end the whole suite, so tests whose reason
// begins with "panics" are skipped.
func exceptions(t *testing.T) (fail map[string]string, skipped []string) {
	fail = compat.ReadExceptions(t, "suite.txt")
	for name, reason := range fail {
		if strings.HasPrefix(reason, "panics") {
			skipped = append(skipped, "^"+strings.ReplaceAll(name, "/", "$/^")+"$")
			delete(fail, name)
		}
	}
	return fail, skipped
}

// outcomesOf reads the output of go test -v. A test that fails because of a subtest is left out:
// the subtest stands for it.
func outcomesOf(text string) map[string]compat.Outcome {
	outcomes := map[string]compat.Outcome{}
	all := verdict.FindAllStringSubmatchIndex(text, -1)
	for i, at := range all {
		end := len(text)
		if i+1 < len(all) {
			end = all[i+1][0]
		}
		result, name := text[at[2]:at[3]], text[at[4]:at[5]]
		if result != "SKIP" {
			outcomes[name] = compat.Outcome{Passed: result == "PASS", Output: text[at[0]:min(end, at[0]+2000)]}
		}
	}
	for name, o := range outcomes {
		for parent := name; !o.Passed && strings.Contains(parent, "/"); {
			parent = parent[:strings.LastIndex(parent, "/")]
			delete(outcomes, parent)
		}
	}
	return outcomes
}

func goTool(t *testing.T, args ...string) string {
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
