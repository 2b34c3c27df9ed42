package differential

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	compat "weir/compat-tests"
)

// questionsFile lists what Kafka asks its authorizer for each API key. A test of broker/internal/request/api
// compares it with the table of permissions there.
const questionsFile = "broker/internal/request/api/testdata/kafka_permissions.txt"

var rewrite = flag.Bool("rewrite", false, "write "+questionsFile)

// auditLine is a line in the log of Kafka's StandardAuthorizer.
var auditLine = regexp.MustCompile(`Principal = .* operation = (\w+) from host = .* on resource = (\w+):\w+:.* for request = (\w+) with resourceRefCount`)

// logQuestions makes Kafka log each question to its authorizer, except those for the fields with
// authorized operations.
func logQuestions(t *testing.T, kafka *secured) {
	t.Helper()
	q := incremental(ofBrokerLogger, "1", change{"kafka.authorizer.logger", set, ptr("DEBUG")})
	r := kafka.as(t, superUser, "log.", newFixture(0)).quiet(1, q).(*kmsg.IncrementalAlterConfigsResponse)
	if r.Resources[0].ErrorCode != 0 {
		t.Fatalf("the level of Kafka's audit log: error code %d", r.Resources[0].ErrorCode)
	}
}

// kafkaName returns Kafka's name of an API key, where kmsg has another one.
func kafkaName(key int16) string {
	if key == 45 {
		return "AlterPartitionReassignments"
	}
	return kmsg.NameForKey(key)
}

// compareQuestions compares the questions in Kafka's log with the file. If only some cases ran, the
// file may have more.
func compareQuestions(t *testing.T, kafka *secured, scripts []userScript, all bool) {
	t.Helper()
	found := map[string]bool{}
	for _, m := range auditLine.FindAllStringSubmatch(kafka.Log(), -1) {
		// The rest are requests between Kafka's broker and its controller.
		if slices.ContainsFunc(scripts, func(c userScript) bool { return strings.EqualFold(kafkaName(c.key), m[3]) }) {
			found[m[3]+" "+m[1]+" "+m[2]] = true
		}
	}
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(root, questionsFile)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	// Keep the lines about API keys that only Kafka serves.
	for line := range strings.Lines(string(text)) {
		name, _, _ := strings.Cut(line, " ")
		if !slices.ContainsFunc(scripts, func(c userScript) bool { return strings.EqualFold(kafkaName(c.key), name) }) {
			found[strings.TrimSpace(line)] = true
		}
	}
	lines := slices.Sorted(maps.Keys(found))
	if *rewrite {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	known := strings.Fields(strings.ReplaceAll(string(text), " ", "_"))
	for i, line := range lines {
		lines[i] = strings.ReplaceAll(line, " ", "_")
		if !slices.Contains(known, lines[i]) {
			t.Errorf("Kafka asks for %s, which %s lacks: run with -rewrite", line, questionsFile)
		}
	}
	for _, line := range known {
		if all && !slices.Contains(lines, line) {
			t.Errorf("Kafka does not ask for %s, which %s has: run with -rewrite", line, questionsFile)
		}
	}
}
