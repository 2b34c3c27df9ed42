package workload

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// recorder collects the violations that a check reports.
type recorder struct {
	testing.TB
	errs []error
}

func (r *recorder) Errorf(format string, args ...any) {
	r.errs = append(r.errs, fmt.Errorf(format, args...))
}
func (r *recorder) Logf(string, ...any) {}

// wantError expects an error that contains want, or none if want is empty.
func wantError(t *testing.T, want string, err error) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want %q", err, want)
	}
}

func violations(t *testing.T, check func(*reporter)) error {
	r := &recorder{TB: t}
	check(newReporter(r))
	return errors.Join(r.errs...)
}

var first = partition{Topic, 0}

func logOf(values ...string) records {
	log := records{}
	for i, value := range values {
		log[place{first, int64(i)}] = value
	}
	return log
}

func recordAt(offset int64, value string) *kgo.Record {
	return &kgo.Record{Topic: Topic, Offset: offset, Value: []byte(value)}
}

func TestProducerHistories(t *testing.T) {
	for want, final := range map[string]records{
		"":             logOf("a 0", "a 2", "b 0"),
		"is lost":      logOf("a 0", "b 0", "a 2"),
		"duplicated":   logOf("a 0", "a 2", "a 2"),
		"out of order": logOf("a 0", "a 2", "a 1"),
		"no producer":  logOf("a 0", "a 2", "?"),
	} {
		wantError(t, want, violations(t, func(r *reporter) {
			j := newJournal(r, Topic)
			j.acknowledge(recordAt(1, "a 2"), nil)
			j.check(final)
		}))
	}
	for want, err := range map[string]error{"acknowledged twice": nil, "non-retriable": kerr.OutOfOrderSequenceNumber} {
		wantError(t, want, violations(t, func(r *reporter) {
			j := newJournal(r, Topic)
			j.acknowledge(recordAt(0, "a 0"), nil)
			j.acknowledge(recordAt(0, "b 0"), err)
		}))
	}
}

func TestConsumerHistories(t *testing.T) {
	a := recordAt(0, "a")
	for want, fetched := range map[string]kgo.FetchPartition{
		"":                {Records: []*kgo.Record{a, a}, Err: kerr.NotCoordinator},
		"never read":      {},
		"two records":     {Records: []*kgo.Record{recordAt(0, "b"), a}},
		"lost or aborted": {Records: []*kgo.Record{a, recordAt(1, "b")}},
		"truncated":       {Records: []*kgo.Record{a}, Err: &kgo.ErrDataLoss{}},
	} {
		wantError(t, want, violations(t, func(r *reporter) {
			s := newReads(r, "group")
			s.add(kgo.Fetches{{Topics: []kgo.FetchTopic{{Partitions: []kgo.FetchPartition{fetched}}}}})
			s.check(logOf("a"), Topic)
		}))
	}
}

func TestCommitHistories(t *testing.T) {
	at := func(offset int64) []place { return []place{{first, offset}} }
	for fetched, want := range []string{0: "lost", 1: "lost", 2: "", 3: "", 4: "", 5: "", 6: "", 7: "lost"} {
		wantError(t, want, violations(t, func(r *reporter) {
			c := newCommits(r, "group")
			c.acknowledge(at(1), c.begin(at(1)), false)
			c.acknowledge(at(2), c.begin(at(2)), true)
			c.begin(at(3)) // gets no response
			concurrent := c.begin(at(4))
			c.acknowledge(at(5), c.begin(at(5)), false)
			c.acknowledge(at(4), concurrent, false)
			floors := c.snapshot()
			c.acknowledge(at(6), c.begin(at(6)), false)
			c.check(floors, map[partition]int64{first: int64(fetched)})
		}))
	}
}

func TestTransactionHistories(t *testing.T) {
	const a, b = " stream-0@0 a", " stream-0@1 b"
	for want, output := range map[string]records{
		"":               logOf("yes/1"+a, "unknown/1"+b),
		"did not move":   logOf("yes/1" + a),
		"more than once": logOf("yes/1"+a, "unknown/2"+a, "unknown/2"+b),
		"no original":    logOf("yes/1"+a, "unknown/2"+b, "unknown/2 stream-0@2 c"),
		"incomplete":     logOf("yes/1"+a, "unknown/2"+b),
		"is lost":        logOf("unknown/2"+a, "unknown/2"+b),
		"is visible":     logOf("yes/1"+a, "no/1"+b),
	} {
		wantError(t, want, violations(t, func(r *reporter) {
			m := newMovers(r, "group")
			m.committed = map[string]bool{"yes/1": true, "no/1": false}
			m.check(logOf("a", "b"), output)
		}))
	}
}

func TestShareHistories(t *testing.T) {
	for _, c := range []struct {
		want          string
		first, second bool // confirmed
		received, end int64
	}{
		{"redelivered", true, true, 3, 1},
		{"", true, true, 1, 1},
		{"", false, true, 3, 1},
		{"", true, false, 3, 1},
		{"never delivered", false, false, 3, 2},
	} {
		wantError(t, c.want, violations(t, func(r *reporter) {
			s := newShares(r)
			s.accept(place{first, 0}, time.Unix(0, 0), time.Unix(2, 0), c.first)
			s.accept(place{first, 0}, time.Unix(c.received, 0), time.Unix(4, 0), c.second)
			r.expect("drain", s.acceptedAll(map[partition]int64{first: c.end}))
		}))
	}
}

func TestCompactedHistories(t *testing.T) {
	for _, c := range []struct {
		want string
		kept map[int64]string
	}{
		{"", map[int64]string{2: "a=2"}},
		{"", map[int64]string{0: "a=1", 1: "b=1", 2: "a=2", 3: "b="}},
		{"last value is lost", map[int64]string{0: "a=1"}},
		{"has returned", map[int64]string{1: "b=1", 2: "a=2"}},
		{"not the acknowledged", map[int64]string{1: "a=2"}},
	} {
		wantError(t, c.want, violations(t, func(r *reporter) {
			j := newJournal(r, Topic)
			j.acked = logOf("a=1", "b=1", "a=2", "b=")
			j.checkCompacted(first, 1, c.kept)
		}))
	}
}

func TestChurnHistories(t *testing.T) {
	acked := incarnation{tag: "1:", partitions: 2, config: "x", start: 1, acked: map[int64]string{0: "1:0", 1: "1:1"}}
	for want, c := range map[string]struct {
		partitions int
		config     string
		leader     replica
	}{
		"":             {2, "x", replicaOf(1, "1:1", "1:0")},
		"1 partitions": {1, "x", replicaOf(1, "1:1")},
		churnConfig:    {2, "y", replicaOf(1, "1:1")},
		"start offset": {2, "x", replicaOf(0, "1:0", "1:1")},
		"is lost":      {2, "x", replicaOf(1)},
		"old record":   {2, "x", replicaOf(1, "1:1", "0:2")},
	} {
		wantError(t, want, violations(t, func(r *reporter) { r.expect("verify", acked.compare(r, c.partitions, c.config, c.leader)) }))
	}
}
