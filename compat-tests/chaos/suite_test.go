package chaos

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	compat "weir/compat-tests"
)

// patient makes franz-go's test of consumer groups tolerate restarts of the broker. The original
// test fails at the first error that the client reports, even if a connection broke during a
// JoinGroup, which no broker can prevent. With the edits, the test prints such errors and
// continues. It also prints records that are read again because their commit was in flight, and
// does not count them twice, so that in the end each group must have read each record.
//
// Session timeouts are shorter than the time between two kills. The broker only writes to the log
// that a classic member has left when the next generation begins. If the broker is killed before
// that, it waits for the member again after the restart. With the original session timeout of 20
// seconds, which starts again with each restart, it would wait forever. The same is true of a
// static member of the consumer protocol whose request to leave was lost.
//
// One check is new: a member that gets a partition must not read records from before an offset
// whose commit had already been acknowledged.
var patient = []compat.Edit{
	{`"github.com/twmb/franz-go/pkg/kerr"`, `"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"`},
	{`func (c *testConsumer) goGroupETL(`, ackedOffsets + `func (c *testConsumer) goGroupETL(`},
	{`sessTimeout := 20 * time.Second`, `sessTimeout, floors := 3*time.Second, map[int32]int64{}`},
	{`SessionTimeout(sessTimeout),`, `SessionTimeout(sessTimeout), HeartbeatInterval(500*time.Millisecond),
		AutoCommitCallback(func(cl *Client, _ *kmsg.OffsetCommitRequest, _ *kmsg.OffsetCommitResponse, _ error) {
			acked.add(c.group, cl.CommittedOffsets())
		}),
		OnPartitionsAssigned(func(_ context.Context, _ *Client, assigned map[string][]int32) {
			c.mu.Lock()
			defer c.mu.Unlock()
			acked.floors(c.group, assigned[c.consumeFrom], floors)
		}),`},
	{`c.sendErr(fmt.Errorf("poll got unexpected errs: %v", fetchErrs))
				return`, `fmt.Printf("passed over: errors of a poll: %v\n", fetchErrs)
				continue`},
	{`if err := cl.CommitUncommittedOffsets(ctx); err != nil {`, `err := cl.CommitUncommittedOffsets(ctx)
			acked.add(c.group, cl.CommittedOffsets())
			if err != nil {`},
	{`c.sendErr(fmt.Errorf("unable to commit in revoked: %v", err))`, `fmt.Printf("passed over: errors of a commit when revoked: %v\n", err)`},
	{`c.sendErr(fmt.Errorf("unable to commit: %v", err))`, `fmt.Printf("passed over: errors of a commit: %v\n", err)`},
	{`if _, exists := c.partOffsets[partOffset{r.Partition, r.Offset}]; exists {`, `if floor := floors[r.Partition]; r.Offset < floor {
					c.sendErr(fmt.Errorf("read t %s p%do%d, and %d was committed before", r.Topic, r.Partition, r.Offset, floor))
				}
				if _, exists := c.partOffsets[partOffset{r.Partition, r.Offset}]; exists {`},
	{`c.sendErr(fmt.Errorf("saw double offset t %s p%do%d", r.Topic, r.Partition, r.Offset))
					c.mu.Unlock()
					return`, `fmt.Printf("passed over: records read again: %s p%do%d\n", r.Topic, r.Partition, r.Offset)
					c.mu.Unlock()
					continue`},
}

// ackedOffsets is code for the suite that stores the acknowledged commits.
const ackedOffsets = `var acked ackedOffsets

type ackedOffsets struct {
	mu sync.Mutex
	m  map[string]map[int32]int64
}

func (a *ackedOffsets) add(group string, committed map[string]map[int32]EpochOffset) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.m == nil {
		a.m = map[string]map[int32]int64{}
	}
	if a.m[group] == nil {
		a.m[group] = map[int32]int64{}
	}
	for _, partitions := range committed {
		for p, o := range partitions {
			a.m[group][p] = max(a.m[group][p], o.Offset)
		}
	}
}

func (a *ackedOffsets) floors(group string, partitions []int32, into map[int32]int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range partitions {
		into[p] = a.m[group][p]
	}
}

`

// patientTxn does the same for the test of transactions. There, records that are read again in a
// committed transaction still fail the test. If the client could not end a transaction, the broker
// aborts it, and the records are read again.
var patientTxn = []compat.Edit{
	{`SessionTimeout(20 * time.Second),`, `SessionTimeout(3 * time.Second), HeartbeatInterval(500*time.Millisecond),`},
	{`c.sendErr(fmt.Errorf("poll got unexpected errs: %v", fetchErrs))`, `fmt.Printf("passed over: errors of a poll: %v\n", fetchErrs)`},
	{`c.sendErr(fmt.Errorf("flush unexpected err: %v", err))`, `fmt.Printf("passed over: errors of an end: %v\n", err)`},
}

// patientShare does the same for the test of share groups. One check is new: the broker confirms no
// more than one acceptance of a record. The broker may deliver a record again until it has
// confirmed an acceptance, and never after that.
var patientShare = []compat.Edit{
	{`func TestShareGroupETL(`, confirmedAccepts + `func TestShareGroupETL(`},
	{`		cl, err := newTestClient(opts...)
		if err != nil {
			t.Errorf("%s: unable to create client: %v", name, err)`, `		accepts := &accepts{}
		cl, err := newTestClient(append(opts, ShareAckCallback(accepts.answered))...)
		if err != nil {
			t.Errorf("%s: unable to create client: %v", name, err)`},
	{`t.Errorf("%s: fetch error: %v", name, fetchErr)`, `fmt.Printf("passed over: errors of a poll: %v\n", fetchErr)`},
	{`				lvl.accepted[keyNum]++
`, `				lvl.accepted[keyNum]++
				accepts.records = append(accepts.records, r)
`},
	{`				err := cl.FlushAcks(flushCtx)
`, `				err := cl.FlushAcks(flushCtx)
				if err == nil {
					accepts.confirm(t, name, group)
				}
`},
	{`	if nRedel1 == 0 {`, `	if confirmed.Lock(); len(confirmed.by) < totalRecords {
		t.Errorf("the broker has confirmed only %d acceptances", len(confirmed.by))
	}
	confirmed.Unlock()
	if nRedel1 == 0 {`},
	// A kill before Close ends the share session. The client then reports that its acknowledgements failed.
	{`a standalone ShareAcknowledge.
	cl1, err := newTestClient(
`, `a standalone ShareAcknowledge.
	closed := &accepts{}
	cl1, err := newTestClient(
		ShareAckCallback(closed.answered),
`},
	{`			t.Errorf("all %d records redelivered; acks on close likely failed", totalRecords)
`, `			closed.mu.Lock()
			defer closed.mu.Unlock()
			if err := closed.answers[topic][0]; err != nil {
				fmt.Printf("passed over: errors of acknowledgements at a close: %v\n", err)
				return
			}
			t.Errorf("all %d records redelivered, although no acknowledgement has failed", totalRecords)
`},
	{`	"errors"
`, `	"errors"
	"fmt"
`},
}

// confirmedAccepts is code for the suite that stores which acceptances the broker has confirmed.
const confirmedAccepts = `type acceptedRecord struct {
	group, topic string
	partition    int32
	offset       int64
}

var confirmed = struct {
	sync.Mutex
	by map[acceptedRecord]string
}{by: map[acceptedRecord]string{}}

// accepts has the records that a member has accepted since the last FlushAcks, and the answers of
// the broker. The broker answers for all acknowledgements of a partition together.
type accepts struct {
	records []*Record
	mu      sync.Mutex
	answers map[string]map[int32]error
}

func (a *accepts) answered(_ *Client, results ShareAckResults) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.answers == nil {
		a.answers = map[string]map[int32]error{}
	}
	for _, r := range results {
		if a.answers[r.Topic] == nil {
			a.answers[r.Topic] = map[int32]error{}
		}
		a.answers[r.Topic][r.Partition] = errors.Join(a.answers[r.Topic][r.Partition], r.Err)
	}
}

func (a *accepts) confirm(t *testing.T, name, group string) {
	a.mu.Lock()
	answers := a.answers
	a.answers = nil
	a.mu.Unlock()
	confirmed.Lock()
	defer confirmed.Unlock()
	for _, r := range a.records {
		if err, ok := answers[r.Topic][r.Partition]; !ok || err != nil {
			continue
		}
		k := acceptedRecord{group, r.Topic, r.Partition, r.Offset}
		if other := confirmed.by[k]; other != "" {
			t.Errorf("%s: the broker confirmed that %s p%do%d was accepted, and has confirmed it to %s before", name, r.Topic, r.Partition, r.Offset, other)
		}
		confirmed.by[k] = name
	}
	a.records = a.records[:0]
}

`

// buildSuite compiles the tests of franz-go's client with edits.
func buildSuite(t *testing.T, edits map[string][]compat.Edit) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "kgo.test")
	if out, err := exec.Command("go", "test", "-c", "-trimpath", "-modfile", compat.EditSuite(t, edits), "-o", binary, compat.SuitePackage).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return binary
}

// startKillable starts a broker that notices dead clients soon, see quick.
func startKillable(t *testing.T, more ...string) *compat.Broker {
	t.Helper()
	return compat.Start(t, append(more, quick()...)...)
}

// quick returns settings that make groups and controllers notice dead members and brokers soon.
// Only Kafka needs the shorter session of brokers: its controller rejects a restarted broker until
// the old session has expired, which takes nine seconds by default.
func quick() []string {
	settings := []string{"group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=1000",
		"group.consumer.heartbeat.interval.ms=1000", "group.consumer.min.heartbeat.interval.ms=1000",
		"group.consumer.session.timeout.ms=4000", "group.consumer.min.session.timeout.ms=3000"}
	if os.Getenv("WEIR_COMPAT_KAFKA") != "" {
		settings = append(settings, "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500")
	}
	return settings
}
