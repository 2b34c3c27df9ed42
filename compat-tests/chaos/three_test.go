package chaos

import (
	"os"
	"strings"
	"testing"
	"time"

	compat "weir/compat-tests"
)

const (
	// run the suite without edits while brokers are killed, to compare the failures with Kafka's
	envUnchanged = "WEIR_COMPAT_ETL_UNCHANGED"
	// regular expression of the tests to run; the default is all tests that should pass
	envTests = "WEIR_COMPAT_ETL_TESTS"
)

// killOneEvery is the time from the end of a restart to the kill of the next broker.
const killOneEvery = 10 * time.Second

// The tests of franz-go's client pass without edits on three brokers, with three replicas of all
// partitions.
func TestSuiteOfThree(t *testing.T) { runThree(t, 0, nil) }

// The tests also pass while one broker after the other is killed and restarted, because clients
// continue with the other brokers. The chains of groups and transactions have the same edits as for
// a single broker, because a connection may break during a JoinGroup.
func TestSuiteOfThreeWithKills(t *testing.T) {
	edits := map[string][]compat.Edit{"group_test.go": patient, "txn_test.go": patientTxn, "share_test.go": patientShare}
	if os.Getenv(envUnchanged) != "" {
		edits = nil
	}
	runThree(t, killOneEvery, edits)
}

func runThree(t *testing.T, every time.Duration, edits map[string][]compat.Edit) {
	suite := buildSuite(t, edits)
	tests := os.Getenv(envTests)
	if tests == "" {
		tests = strings.Join(compat.SuiteTests(t, false), "|")
	}
	settings := quick()
	if every == 0 {
		// The unchanged tests fail if a record is read twice. With short sessions, that happens
		// when a busy machine delays the heartbeats of a member.
		settings = append(settings, "group.consumer.session.timeout.ms=45000")
	}
	c := compat.StartCluster(t, compat.ClusterConfig{Brokers: 3, Settings: settings})
	r := runKilled(t, c, every, c.Seeds(), suite, tests, number(t, envRecords, 100_000))
	for _, b := range c {
		keepLog(t, b)
	}
	t.Logf("%d kills in %v; %s", r.kills, r.took.Round(time.Second), r.verdicts())
	if every > 0 && r.kills == 0 {
		t.Errorf("the suite ended before the first kill: increase %s", envRecords)
	}
	if r.err != nil {
		t.Errorf("%v: %s\n%s", r.err, strings.Join(failed.FindAllString(r.output, -1), ", "), r.reasons())
	}
}
