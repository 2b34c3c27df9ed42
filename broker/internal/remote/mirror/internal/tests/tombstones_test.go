package tests_test

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/broker/internal/tests/testbed"
	"weir/config"
	"weir/internal/testkit/testwait"
	"weir/protocol"
)

const day = 24 * time.Hour // the default of delete.retention.ms

// pausing is a follower whose clock a test advances, and a source with the compacted topic customers.
type pausing struct {
	*testing.T
	source   *brokertest.Controller
	admin    *kadm.Client // of the source
	settings *config.Static
	ahead    atomic.Int64 // a time.Duration
	follower *broker.Broker
	here     *kgo.Client
	end      int64 // of the source
}

// newPausing returns when the follower has copied the keys anna and ben.
func newPausing(t *testing.T, policy string, options ...brokertest.Option) *pausing {
	source := brokertest.Start(t, append(options, brokertest.Set("control.enable", "true"))...)
	p := &pausing{T: t, source: brokertest.Control(t, source), admin: kadm.NewClient(client(t, []string{source.Addr()}))}
	_, err := p.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": &policy, "retention.ms": new("-1")}, "customers")
	p.must(err)
	p.write("anna", []byte("Paris"))
	p.write("ben", []byte("Rome"))
	sets, err := config.FromSets([]string{"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + t.TempDir(), "fsync.enable=false",
		config.Follow + "=" + source.Addr()})
	p.must(err)
	p.settings, _, err = config.Resolve(sets)
	p.must(err)
	p.resume(0)
	p.wantCopied()
	return p
}

func (p *pausing) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *pausing) now() time.Time { return time.Now().Add(time.Duration(p.ahead.Load())) }

func (p *pausing) pause() { p.must(p.follower.Close()) }

func (p *pausing) resume(after time.Duration) {
	p.ahead.Add(int64(after))
	b, err := broker.Start(testwait.Context(p), broker.Config{Settings: p.settings, Now: p.now, Logger: slog.New(slog.DiscardHandler)})
	p.must(err)
	p.Cleanup(func() { p.must(b.Close()) })
	p.follower, p.here = b, client(p, []string{b.Addr()})
}

func (p *pausing) write(key string, value []byte) {
	p.end = p.source.Produce("customers", brokertest.NewRecord{Key: []byte(key), Value: value})[0].Offset + 1
}

func (p *pausing) setRetention(d time.Duration) {
	r, err := p.admin.AlterTopicConfigs(p.Context(), []kadm.AlterConfig{{Name: "delete.retention.ms", Value: new(fmt.Sprint(d.Milliseconds()))}}, "customers")
	p.must(err)
	p.must(r[0].Err)
}

// compactUntil overwrites ben and compacts the source, until that has no record for which stays is false.
func (p *pausing) compactUntil(stays func(brokertest.Record) bool) {
	eventually(p, "compaction", func() error {
		p.write("ben", []byte("Bern"))
		p.write("ben", []byte("Oslo"))
		p.source.Clean("customers")
		for _, r := range p.source.Records("customers") {
			if !stays(r) {
				return fmt.Errorf("offset %d is left", r.Offset)
			}
		}
		return nil
	})
}

// removeAnna deletes the key, and makes the source remove its tombstone.
func (p *pausing) removeAnna() {
	p.write("anna", nil)
	p.setRetention(time.Millisecond)
	p.compactUntil(func(r brokertest.Record) bool { return string(r.Key) != "anna" })
}

// makeGap makes the source remove a record that is not copied, but no tombstone.
func (p *pausing) makeGap() {
	p.write("ben", []byte("gap"))
	p.compactUntil(func(r brokertest.Record) bool { return string(r.Value) != "gap" })
}

func (p *pausing) wantCopied() map[int64]string {
	p.Helper()
	awaitState(p.T, p.here, "customers", protocol.None)
	return readAll(p, []string{p.follower.Addr()}, "customers", 0, p.end)
}

func (p *pausing) wantStalled() {
	p.Helper()
	p.wantStalledWith(protocol.SourceCompacted)
}

func (p *pausing) wantStalledWith(code protocol.Code) {
	p.Helper()
	awaitState(p.T, p.here, "customers", code)
	ends, err := kadm.NewClient(p.here).ListEndOffsets(p.Context(), "customers")
	p.must(err)
	if end := ends["customers"][0].Offset; end != 2 {
		p.Fatalf("the partition ends at %d, want 2", end)
	}
}

// awaitStored waits until the follower has stored a time and a retention that satisfy ok.
func (p *pausing) awaitStored(ok func(at time.Time, retention time.Duration) bool) {
	p.Helper()
	eventually(p, "the stored time", func() error {
		c := testbed.NodeOf(p.follower).Image().CaughtUp("customers")
		if !ok(time.UnixMilli(c.AtMs), time.Duration(c.RetentionMs)*time.Millisecond) {
			return fmt.Errorf("it is %+v", c)
		}
		return nil
	})
}

func TestMissedTombstoneStalls(t *testing.T) {
	t.Parallel()
	p := newPausing(t, "compact")
	p.pause()
	p.removeAnna()
	p.setRetention(30 * day) // too late
	p.resume(day)
	p.wantStalled()
	p.pause()
	p.resume(0)
	p.wantStalled()

	_, err := kadm.NewClient(p.here).DeleteTopic(t.Context(), "customers")
	p.must(err)
	if values := fmt.Sprint(p.wantCopied()); strings.Contains(values, "Paris") || !strings.Contains(values, "Oslo") {
		t.Errorf("the second copy has %s", values)
	}
}

func TestRetentionIsLoweredDuringPause(t *testing.T) {
	t.Parallel()
	p := newPausing(t, "compact")
	p.pause()
	p.removeAnna()
	p.resume(time.Minute)
	p.wantStalled()
	p.awaitStored(func(_ time.Time, retention time.Duration) bool { return retention == time.Millisecond })
	p.pause()
	p.setRetention(day)
	p.resume(0)
	p.wantStalled()
}

// Nothing is stored for the topic, as after an upgrade.
func TestCompactionIsEnabledDuringPause(t *testing.T) {
	t.Parallel()
	p := newPausing(t, "delete")
	p.pause()
	_, err := p.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, "customers")
	p.must(err)
	p.makeGap()
	p.resume(0)
	p.wantStalled()
	if reason := protocol.ExplainSource(protocol.SourceCompacted); !strings.Contains(reason, "not known to have caught up") {
		t.Errorf("the pause was short, but the reason is: %s", reason)
	}
}

// The follower's own delete.retention.ms says nothing about the source's.
func TestDeniedConfigs(t *testing.T) {
	t.Parallel()
	p := newPausing(t, "compact", brokertest.Set("allow.everyone.if.no.acl.found", "true"),
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	p.pause()
	p.removeAnna()
	acls := kadm.NewACLs().Topics("customers").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:ANONYMOUS")
	created, err := p.admin.CreateACLs(t.Context(), acls.Operations(kadm.OpRead, kadm.OpWrite))
	p.must(err)
	p.must(created[0].Err)
	p.resume(0)
	p.wantStalledWith(protocol.SourceConfigsDenied)

	// A copy into an empty log, and records without a gap, need no configs.
	_, err = kadm.NewClient(p.here).DeleteTopic(t.Context(), "customers")
	p.must(err)
	p.wantCopied()
	p.write("ben", nil)
	p.wantCopied()
}

func TestTombstoneBelowLogStart(t *testing.T) {
	t.Parallel()
	p := newPausing(t, "compact,delete")
	p.pause()
	p.write("anna", nil)
	var offsets kadm.Offsets
	offsets.AddOffset("customers", 0, p.end, -1)
	deleted, err := p.admin.DeleteRecords(t.Context(), offsets)
	p.must(err)
	p.must(deleted.Error())
	p.resume(day)
	p.wantStalled()
}

func TestHarmlessPauses(t *testing.T) {
	t.Parallel()
	p := newPausing(t, "compact")
	p.pause()
	p.makeGap()
	p.resume(day / 2)
	p.wantCopied()

	// However long the pause, records without a gap include their tombstones.
	p.pause()
	p.write("anna", nil)
	p.resume(30 * day)
	p.wantCopied()

	// The time counts from the last catch-up.
	caughtUp := p.now().Add(-time.Hour)
	p.awaitStored(func(at time.Time, _ time.Duration) bool { return at.After(caughtUp) })
	p.pause()
	p.makeGap()
	p.resume(day / 2)
	p.wantCopied()
}

// Any broker can become a partition's leader, and the one that copies need not be the active controller.
func TestCaughtUpReachesAllBrokers(t *testing.T) {
	t.Parallel()
	source := brokertest.Start(t, brokertest.Set("log.cleanup.policy", "compact"))
	c := brokertest.StartCluster(t, 3, brokertest.Set(config.Follow, source.Addr()))
	testbed.Lead(t, c, 3)
	if _, err := kadm.NewClient(client(t, []string{source.Addr()})).CreateTopic(t.Context(), 1, 1, nil, "customers"); err != nil {
		t.Fatal(err)
	}
	testbed.Eventually(t, "the stored time", func() bool {
		return testbed.NodeOf(c.Broker(2)).Image().CaughtUp("customers").RetentionMs == day.Milliseconds()
	})
}
