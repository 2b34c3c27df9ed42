package kafkatests

import (
	"bytes"
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

// envMethods names the methods to run, separated by commas. Without it, all run.
const envMethods = "WEIR_COMPAT_KAFKATESTS"

// TestKafkasTests runs each class of classes.txt. With WEIR_COMPAT_KAFKA=4.4.0 the same tests run
// on the clusters of Kafka that they were written for.
func TestKafkasTests(t *testing.T) {
	build := exec.Command("./build.sh")
	var stderr bytes.Buffer
	build.Stderr = &stderr
	out, err := build.Output()
	if err != nil {
		t.Fatalf("build.sh needs a JDK and Maven: %v\n%s", err, stderr.Bytes())
	}
	runners := &runners{options: options(t, strings.TrimSpace(string(out)))}
	t.Cleanup(runners.stop)
	exceptions := compat.ReadExceptions(t, "exceptions.txt")
	for _, class := range classes(t) {
		t.Run(class[strings.LastIndex(class, ".")+1:], func(t *testing.T) {
			t.Parallel()
			run(t, runners, class, exceptions)
		})
	}
}

// classes are those that classes.txt does not rule out.
func classes(t *testing.T) []string {
	text, err := os.ReadFile("classes.txt")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for line := range strings.Lines(string(text)) {
		if name, state, _ := strings.Cut(strings.TrimSpace(line), " "); strings.TrimSpace(state) == "run" {
			names = append(names, name)
		}
	}
	return names
}

// run runs the tests of a class and checks how they end.
func run(t *testing.T, runners *runners, class string, exceptions map[string]string) {
	methods := strings.FieldsFunc(os.Getenv(envMethods), func(r rune) bool { return r == ',' })
	outcomes, log := runners.run(t, append([]string{class}, methods...))
	if len(outcomes) == 0 && methods != nil {
		t.Skipf("no method of %s is named in %s", class, envMethods)
	}
	known := map[string]string{}
	for name, reason := range exceptions {
		if of, method, _ := strings.Cut(name, "#"); strings.HasSuffix(class, "."+of) {
			known[method] = reason
		}
	}
	compat.CheckOutcomes(t, known, outcomes, methods == nil)
	if t.Failed() {
		t.Logf("output of the tests:\n%s", log[max(0, len(log)-20_000):])
	}
}

// options are those of each JVM, with a folder for temporary files that ends with the test.
func options(t *testing.T, built string) []string {
	dir := t.TempDir()
	hosts := filepath.Join(dir, "hosts")
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(hosts, []byte("127.0.0.1 localhost "+name+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	agent, err := filepath.Glob(filepath.Join(built, "libs", "mockito-core-*.jar"))
	if err != nil || len(agent) != 1 {
		t.Fatalf("the jar of Mockito: %v, %v", agent, err)
	}
	path := filepath.Join(built, "runner") + ":" + filepath.Join(built, "libs", "*")
	options := []string{
		"-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.net.preferIPv4Stack=true", "-Djdk.net.hosts.file=" + hosts,
		"-Djava.io.tmpdir=" + dir, "-Dlog4j2.configurationFile=../kafka/log4j2.xml", "-Dkafka.log.level=" + cmp.Or(os.Getenv("KAFKA_LOG_LEVEL"), "error"),
		"-javaagent:" + agent[0],
	}
	if os.Getenv("WEIR_COMPAT_KAFKA") == "" {
		binary, err := compat.Binary()
		if err != nil {
			t.Fatal(err)
		}
		options = append(options, "-Dweir.binary="+binary)
		path = filepath.Join(built, "cluster") + ":" + path
	}
	return append(options, "-cp", path, "weir.compat.RunTests")
}
