package commands

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client/fetch"
	"weir/internal/testkit/testwait"
	"weir/schema/serializer"
)

func init() { fetch.StableWait = 0 }

// read is consume for a command that may fail.
func (s shell) read(what Reading) (records, warnings string, err error) {
	var out, errs strings.Builder
	err = Consume(testwait.Context(s), s.Options, Streams{nil, &out, &errs}, what)
	return strings.Join(strings.Fields(out.String()), " "), errs.String(), err
}

// wantRead checks the records of topic t, and that the error has a text, or is nil for "".
func (s shell) wantRead(what Reading, records, problem string) {
	s.Helper()
	what.Topic = "t"
	got, warnings, err := s.read(what)
	if got != records || (err == nil) != (problem == "") || !strings.Contains(fmt.Sprint(err), problem) {
		s.Errorf("%+v: got %q and %v, want %q and %q\n%s", what, got, err, records, problem, warnings)
	}
}

func (s shell) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// endAt ends a transaction, and waits until partition 0 of topic t has the marker at an offset.
func (s shell) endAt(c *kgo.Client, commit kgo.TransactionEndTry, marker int64) {
	s.Helper()
	s.check(c.EndTransaction(s.Context(), commit))
	s.await("the marker", func() bool {
		ends, _ := kadm.NewClient(c).ListEndOffsets(s.Context(), "t")
		return ends["t"][0].Offset > marker
	})
}

func TestConsumeBehindOpenTransaction(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.produce("a\nb\n", Writing{Topic: "t"})
	sh.transaction("open", "open")
	sh.endAt(sh.transaction("other", "aborted"), kgo.TryAbort, 4)
	sh.transaction("second", "open")
	sh.wantRead(Reading{}, "a b", "")

	sh.endAt(sh.transaction("other", "committed"), kgo.TryCommit, 7)
	const hidden = "an open transaction at offset 2 hides committed records, such as offset "
	sh.wantRead(Reading{}, "a b", hidden+"6, so the output is incomplete. To read only up to open transactions, add --stable-only")
	sh.produce("plain\n", Writing{Topic: "t"})
	for _, c := range []struct {
		what             Reading
		records, problem string
	}{
		{Reading{StableOnly: true}, "a b", ""},
		{Reading{Where: "@value = plain"}, "", hidden + "8"},
		{Reading{Where: "@value in (a, open, aborted)"}, "a", ""},
		{Reading{Offset: "7"}, "", hidden + "8"},
		{Reading{Offset: "end"}, "", ""},
		{Reading{Until: time.Unix(1, 0)}, "", ""},
		{Reading{Count: new(2)}, "a b", ""},
		{Reading{Count: new(3)}, "a b", hidden},
		{Reading{Last: new(1)}, "b", hidden},
		{Reading{Last: new(1), Count: new(1)}, "b", hidden},
		{Reading{Last: new(0)}, "", ""},
		{Reading{Timeout: time.Hour}, "a b", hidden},
		{Reading{Follow: true, Count: new(2)}, "a b", ""},
	} {
		sh.wantRead(c.what, c.records, c.problem)
	}
	sh.check(Consume(t.Context(), sh.Options, Streams{nil, failingWriter{syscall.EPIPE}, io.Discard}, Reading{Topic: "t"}))
}

// Whether --count and --last would print a hidden record depends on its time.
func TestConsumeLimitsBesideOpenTransaction(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 1)
	sh.create("u", 1)
	sh.writeAt("u", 0, "u10 u30 u40", 10, 30, 40)
	sh.transaction("open", "open")
	sh.check(sh.client().ProduceSync(t.Context(), &kgo.Record{Topic: "t", Timestamp: time.Unix(20, 0)}).FirstErr())
	more := []string{"u"}
	sh.wantRead(Reading{MoreTopics: more, Count: new(1)}, "u10", "")
	sh.wantRead(Reading{MoreTopics: more, Count: new(2)}, "u10 u30", "hides committed records")
	sh.wantRead(Reading{MoreTopics: more, Count: new(2), Unordered: true}, "u10 u30", "")
	sh.wantRead(Reading{MoreTopics: more, Last: new(2)}, "u30 u40", "")
	sh.wantRead(Reading{MoreTopics: more, Last: new(3)}, "u10 u30 u40", "hides committed records")
}

// At every moment, a transaction is open with a committed record behind it.
func TestConsumeDuringContinuousTransactions(t *testing.T) {
	defer func(old time.Duration) { fetch.StableWait = old }(fetch.StableWait)
	fetch.StableWait = time.Minute
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 1)
	older, newer, plain := sh.transaction("a", "x"), sh.transaction("b", "x"), sh.client()
	sh.produce("early\n", Writing{Topic: "t"})
	var records string
	var reading sync.WaitGroup
	defer reading.Wait()
	done := make(chan error, 1)
	reading.Go(func() {
		var err error
		records, _, err = sh.read(Reading{Topic: "t"})
		done <- err
	})
	for ; len(done) == 0; older, newer = newer, older {
		sh.check(older.EndTransaction(t.Context(), kgo.TryCommit))
		sh.check(older.BeginTransaction())
		for _, c := range []*kgo.Client{older, plain} {
			sh.check(c.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		}
	}
	sh.check(<-done)
	sh.want(records, "x x early")
}

// firstOutput calls a function when records are printed, which is after the ends are fixed.
type firstOutput struct{ call func() }

func (c firstOutput) Write(p []byte) (int, error) {
	c.call()
	return len(p), nil
}

func TestConsumeIgnoresLaterCommit(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.produce("a\n", Writing{Topic: "t"})
	open := sh.transaction("open", "open")
	out := firstOutput{sync.OnceFunc(func() { sh.endAt(open, kgo.TryCommit, 2) })}
	sh.check(Consume(t.Context(), sh.Options, Streams{nil, out, io.Discard}, Reading{Topic: "t"}))
}

func TestConsumeMistakenFilters(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 1)
	sh.wantRead(Reading{Where: "m != 1"}, "", "")
	const record = `{"n":5}`
	sh.produce("plain\n"+record+"\n", Writing{Topic: "t"})
	for _, c := range []struct {
		what             Reading
		records, problem string
	}{
		{Reading{Where: "n > 1"}, record, ""},
		{Reading{Where: "n != 1,000"}, record, "Write a number"},
		{Reading{Where: "n not in (1, ten)", Follow: true, Count: new(1)}, record, "Write a number"},
		{Reading{Where: "n !="}, "", "has no value"},
		{Reading{Where: "m != 1"}, record, "no record has “m”. To accept that, add --allow-missing-paths"},
		{Reading{Where: "n = 5 or @headers.m = 1", Offset: "start"}, record, "no record has “@headers.m”"},
		{Reading{Where: "@key.m = 1"}, "", "no record has “@key.m”"},
		{Reading{Where: "m = 1", AllowMissingPaths: true}, "", ""},
		{Reading{Where: "m = 1", Count: new(1)}, "", ""},
		{Reading{Where: "m = 1", Last: new(1)}, "", ""},
		{Reading{Where: "m = 1", Offset: "1"}, "", ""},
		{Reading{Where: "m = 1", Since: time.Unix(1, 0)}, "", ""},
		{Reading{Where: "m = 1", Partitions: []int32{0}}, "", ""},
	} {
		sh.wantRead(c.what, c.records, c.problem)
	}
}

func TestConsumeUndecodable(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.produce("short\n", Writing{Topic: "t"})
	long := Schemas{Formats: [2]serializer.Format{serializer.Long}}
	sh.wantRead(Reading{Schemas: long}, "short", "add --allow-undecodable")
	sh.wantRead(Reading{Schemas: long, AllowUndecodable: true}, "short", "")
	sh.wantRead(Reading{Schemas: long, Where: "@value = 1"}, "", "add --allow-undecodable")
	sh.wantRead(Reading{Schemas: long, Where: "@value = 1", AllowUndecodable: true}, "", "")
}

// A read that follows continues after records that were deleted, and fails at its end.
func TestFollowFailsAfterDeletedRecords(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.produce("a\n", Writing{Topic: "t"})
	// With --last, the stream starts after the first output.
	out := firstOutput{sync.OnceFunc(func() {
		sh.produce("deleted\nb\n", Writing{Topic: "t"})
		_, err := kadm.NewClient(sh.client()).DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 2}}})
		sh.check(err)
	})}
	var said strings.Builder
	err := Consume(testwait.Context(t), sh.Options, Streams{nil, out, &said}, Reading{Topic: "t", Last: new(1), Follow: true, Count: new(2)})
	sh.contains(fmt.Sprint(err), "offsets 1 to 1 were deleted before they were read")
	sh.contains(said.String(), "2 records of topic t")
}
