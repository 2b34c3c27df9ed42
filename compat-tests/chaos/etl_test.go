package chaos

import (
	"context"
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
	envRuns = "WEIR_COMPAT_ETL_RUNS" // number of runs; the default is 2
	// records that pass through each of the six chains of three groups; the default is 100,000
	envRecords = "WEIR_COMPAT_ETL_RECORDS"
	envKeep    = "WEIR_COMPAT_ETL_KEEP" // folder for the output of each run and the broker's log
)

// killEvery is the time from the end of a restart to the next kill.
const killEvery = 5 * time.Second

// The test runs franz-go's chains of consumer groups, with both group protocols and with dynamic
// and static members, while the broker is killed every five seconds. No group loses a record, and
// records that are read again are counted.
func TestGroupETLWithKills(t *testing.T) { runETL(t, "TestGroupETL", "group_test.go", patient) }

// This is the same test with transactions: each record moves exactly once.
func TestTxnETLWithKills(t *testing.T) { runETL(t, "TestTxnEtl", "txn_test.go", patientTxn) }

// This is the same test with share groups. Members release, reject and accept records. Each record
// that no member rejects is accepted, and the broker confirms that to no more than one member.
func TestShareGroupETLWithKills(t *testing.T) {
	runETL(t, "TestShareGroupETL", "share_test.go", patientShare)
}

func runETL(t *testing.T, name, file string, edits []compat.Edit) {
	suite := buildSuite(t, map[string][]compat.Edit{file: edits})
	runs, records := number(t, envRuns, 2), number(t, envRecords, 100_000)
	for run := range runs {
		t.Run(fmt.Sprint(run+1), func(t *testing.T) {
			clients := newRelay(t)
			b := startKillable(t, "advertised.listeners=PLAINTEXT://"+clients.addr())
			clients.serve(b.Addr)
			r := runKilled(t, compat.Cluster{b}, killEvery, clients.addr(), suite, name, records)
			keepLog(t, b)
			t.Logf("%d kills in %v; %s", r.kills, r.took.Round(time.Second), r.verdicts())
			if r.kills == 0 {
				t.Errorf("the suite ended before the first kill: increase %s (now %d)", envRecords, records)
			}
			// Transactional commits take effect in the order of the markers.
			if name == "TestGroupETL" {
				compat.CheckCommits(t, b.Addr)
			}
			if r.err != nil {
				t.Errorf("%s: %v\n%s", name, r.err, r.reasons())
			}
		})
	}
}

// etlRun is the result of a run of the suite.
type etlRun struct {
	kills  int
	took   time.Duration
	err    error
	output string
}

// runKilled runs tests of the suite. Until they end, it kills and restarts one broker after the
// other, or none if every is 0.
func runKilled(t *testing.T, brokers compat.Cluster, every time.Duration, seeds, suite, name string, records int) etlRun {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	cmd := exec.CommandContext(ctx, suite, "-test.run", "^("+name+")$", "-test.v", "-test.parallel", "16", "-test.timeout", "10m")
	cmd.Env = append(os.Environ(), "KGO_SEEDS="+seeds, fmt.Sprintf("KGO_TEST_RF=%d", len(brokers)), fmt.Sprintf("KGO_TEST_RECORDS=%d", records),
		"KGO_LOG_LEVEL="+os.Getenv("WEIR_COMPAT_ETL_LOG"))
	if os.Getenv("WEIR_COMPAT_ETL_LOG") == "" {
		cmd.Env = append(cmd.Env, "KGO_LOG_LEVEL=none")
	}
	output, err := os.Create(outputFile(t))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	cmd.Stdout, cmd.Stderr = output, output
	cmd.SysProcAttr = compat.DieWithParent()
	start := time.Now()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	var r etlRun
	for {
		var next <-chan time.Time
		if every > 0 {
			next = time.After(every)
		}
		select {
		case r.err = <-ended:
			r.took = time.Since(start)
			text, err := os.ReadFile(output.Name())
			if err != nil {
				t.Fatal(err)
			}
			r.output = string(text)
			return r
		case <-next:
			b := brokers[r.kills%len(brokers)]
			b.Kill(t)
			r.kills++
			b.Restart(t)
		}
	}
}

var (
	verdict = regexp.MustCompile(`(?m)^ +--- (PASS|FAIL|SKIP): [^/]+/(\S+)`)
	failed  = regexp.MustCompile(`(?m)^ *--- FAIL: \S+`)
	passed  = regexp.MustCompile(`(?m)^passed over: ([^:\n]*)`)
	// reason matches all error output of the suite, without verdicts and topic names.
	reason = regexp.MustCompile(`(?m)^.*(?:sendErr|_test\.go:\d+: [^dF]|panic:).*$`)
	ids    = regexp.MustCompile(`[0-9a-f]{64}`)
)

// verdicts counts the subtests by result, the errors that were ignored, and the subtests whose
// final check the suite skipped. The suite does so because a commit with the consumer protocol may
// fail right after the epoch has changed.
func (r etlRun) verdicts() string {
	count := map[string]int{}
	for _, m := range verdict.FindAllStringSubmatch(r.output, -1) {
		count[m[1]]++
	}
	for _, m := range passed.FindAllStringSubmatch(r.output, -1) {
		count[m[1]]++
	}
	if n := strings.Count(r.output, "skipping validation"); n > 0 {
		count["unchecked"] = n
	}
	var parts []string
	for _, v := range slices.Sorted(maps.Keys(count)) {
		parts = append(parts, fmt.Sprintf("%d %s", count[v], v))
	}
	return strings.Join(parts, ", ")
}

// reasons returns the different error lines in the output.
func (r etlRun) reasons() string {
	count := map[string]int{}
	var order []string
	for _, line := range reason.FindAllString(r.output, -1) {
		if line = ids.ReplaceAllStringFunc(line, func(id string) string { return id[:6] }); count[line] == 0 {
			order = append(order, line)
		}
		count[line]++
	}
	return strings.Join(order[:min(len(order), 60)], "\n")
}

// outputFile returns the file for the output of a run.
func outputFile(t *testing.T) string {
	folder := os.Getenv(envKeep)
	if folder == "" {
		folder = t.TempDir()
	}
	return filepath.Join(folder, strings.ReplaceAll(t.Name(), "/", "-")+".out")
}

// keepLog copies the broker's log to the folder in WEIR_COMPAT_ETL_KEEP, if that is set.
func keepLog(t *testing.T, b *compat.Broker) {
	if os.Getenv(envKeep) == "" {
		return
	}
	if err := os.WriteFile(strings.TrimSuffix(outputFile(t), ".out")+"-"+filepath.Base(b.Addr)+".log", []byte(b.Log()), 0o644); err != nil {
		t.Error(err)
	}
}
