package promises

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

// releasedFiles are the tests, and the pages whose examples they run.
var releasedFiles = []string{
	"broker/brokertest/*_test.go", "testing/go/test/*_test.go", "testing/python/tests/*", "testing/node/test/*",
	"testing/java/*/src/test/*", "testing/rust/tests/*", "README.md", "docs/library.md", "testing/*/README.md",
}

var goResult = regexp.MustCompile(`(?m)^--- (?:PASS|(?P<failed>FAIL)): (?P<name>\S+)`)

var releasedSuites = []struct {
	name, dir, script string
	result            *regexp.Regexp // matches once for each test that has run
	tests             int            // their number, because a skipped or lost test has no result
}{
	{"brokertest", "broker/brokertest", "go test -vet=off -count=1 -v .", goResult, 111},
	{"go", "testing/go/test", "go test -vet=off -count=1 -v .", goResult, 8},
	{
		"python", "testing/python",
		`python3 -m venv .venv && . .venv/bin/activate && pip install --quiet 'pip>=25.1' &&
		pip install --quiet --group dev --editable . && pytest --numprocesses 2 --verbose`,
		regexp.MustCompile(`(?m)^\[gw\d+\] \[.*%\] (?:PASSED|(?P<failed>FAILED|ERROR)) (?P<name>.*\S)`), 52,
	},
	{
		"node", "testing/node",
		`npm install --no-audit --no-fund --loglevel error && npm run build && node --test --test-reporter tap test/*.test.mjs`,
		regexp.MustCompile(`(?m)^ *(?P<failed>not )?ok \d+ - (?P<name>[^#\n]*)$`), 37,
	},
	{
		"java", "testing/java",
		`mvn --batch-mode test -Dmaven.test.failure.ignore -Dsurefire.reportFormat=plain -Dsurefire.useFile=false`,
		regexp.MustCompile(`(?m)^\[\w+\] (?P<name>\S.*) -- Time elapsed: \S+ s(?P<failed> <<<)?`), 42,
	},
	{
		"rust", "testing/rust", "cargo test --no-fail-fast --test '*'",
		regexp.MustCompile(`(?m)^test (?P<name>\S+) \.\.\. (?:ok|(?P<failed>FAILED))$`), 25,
	},
}

func TestReleasedTests(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	tree := t.TempDir()
	git := func(args ...string) {
		if out, err := exec.Command("git", append([]string{"-C", tree}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", args[0], err, out)
		}
	}
	git("clone", "--quiet", compat.Publish(t, root), ".")
	git(append([]string{"rm", "--quiet"}, releasedFiles...)...)
	compat.ExtractCommit(t, release, tree, releasedFiles...)
	git("apply", "--allow-empty", "compat-tests/promises/testdata/released.patch")

	for _, suite := range releasedSuites {
		t.Run(suite.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "bash", "-c", suite.script)
			cmd.Dir, cmd.SysProcAttr = filepath.Join(tree, suite.dir), compat.DieWithParent()
			cmd.Env = append(os.Environ(), "WEIR_BINARY="+binary, "CGO_ENABLED=0", "GOFLAGS="+os.Getenv("GOFLAGS")+" -trimpath",
				"CARGO_TARGET_DIR="+filepath.Join(root, "bin/promises-rust")) // librdkafka takes minutes to compile
			out, err := cmd.CombinedOutput()

			results := suite.result.FindAllStringSubmatch(string(out), -1)
			failed := differences{}
			for _, match := range results {
				if match[suite.result.SubexpIndex("failed")] != "" {
					failed[match[suite.result.SubexpIndex("name")]] = strings.TrimSpace(match[0])
				}
			}
			if len(results) != suite.tests || err != nil && len(failed) == 0 {
				t.Errorf("%d of %d tests ran, and the command's error is: %v", len(results), suite.tests, err)
			}
			if check(t, failed); t.Failed() {
				t.Logf("%s\n%s", suite.script, out)
			}
		})
	}
}
