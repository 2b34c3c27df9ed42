package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
	"weir/client/fetch"
	"weir/client/where"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
)

// values returns the sorted values of a topic.
func (b *bed) values(topic string, isolation fetch.Isolation) (all []string) {
	reader, bounds := b.settle(topic, isolation)
	for p := range bounds {
		for at := bounds[p].Start; at < bounds[p].End; {
			c := new(Options).fetch(b.Context(), reader, p, at, bounds[p].End)
			b.check(c.Err)
			for _, r := range c.Records {
				all = append(all, string(r.Value))
			}
			at = c.Next
		}
	}
	slices.Sort(all)
	return all
}

// hasOnce checks that a topic has n different records, aborted ones included.
func (b *bed) hasOnce(topic string, n int) {
	b.Helper()
	all := b.values(topic, fetch.ReadUncommitted)
	if total, distinct := len(all), len(slices.Compact(all)); total != n || distinct != n {
		b.Fatalf("%s has %d records, of which %d differ; want %d", topic, total, distinct, n)
	}
}

// fillRandomly writes n dead letters whose field r is 0 or 1, and returns how many have 1.
func (b *bed) fillRandomly(n int) (ones int) {
	random := rand.New(rand.NewPCG(testseed.Get(b.T), 0))
	var records []*kgo.Record
	for i := range n {
		r := random.IntN(2)
		records, ones = append(records, from("orders", 0, fmt.Sprintf(`{"n":%d,"r":%d}`, i, r))), ones+r
	}
	for part := range slices.Chunk(records, 5000) { // one batch of all could exceed max.message.bytes
		b.write(part...)
	}
	return ones
}

func (b *bed) groups() (ids []string) {
	groups, err := b.client.ListGroups(b.Context(), nil, nil)
	b.check(err)
	for _, g := range groups {
		ids = append(ids, g.ID)
	}
	return ids
}

func TestTrialAndRest(t *testing.T) {
	b := start(t)
	b.fill(4, "orders")
	b.run(Options{Where: b.where("@key = 2")}, "map[orders:1] failed=0 <nil>")
	b.run(Options{DryRun: true}, "map[orders:3] failed=0 <nil>")
	b.run(Options{Where: b.where("@key > 1")}, "map[orders:1] failed=0 <nil>")
	if r := b.run(Options{}, "map[orders:2] failed=0 <nil>"); r.Earlier != 2 {
		t.Errorf("%+v", r)
	}
	b.has("orders", "0:2", "0:3", "0:0", "0:1")
	b.run(Options{Where: b.where("@key = 1"), Again: true}, "map[orders:1] failed=0 <nil>")
	b.fill(1, "orders")
	b.run(Options{Again: true, DryRun: true}, "map[orders:5] failed=0 <nil>")
	b.run(Options{Again: true}, "map[orders:5] failed=0 <nil>")
	b.run(Options{}, "map[] failed=0 <nil>")
}

// The model knows which letter has reached which topic. Between runs, letters and topics appear.
func TestEachLetterOnce(t *testing.T) {
	for seed := range testseed.Range(t, 8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			b, random := start(t), rand.New(rand.NewPCG(seed, 0))
			b.must(b.admin.UpdatePartitions(t.Context(), 2, "dead"))
			b.create("payments", 1)
			testwait.Condition(t, "the partition", func() bool {
				b.client.Client.PurgeTopicsFromClient("dead")
				d, err := findTopic(t.Context(), b.client, "dead")
				return err == nil && len(d.Partitions) == 2
			})
			application, err := newProducer(t.Context(), b.client, "application")
			b.check(err)
			defer application.kafka.Close()
			type model struct {
				value, origin string
				a             int
			}
			var letters []model
			want := map[string][]string{"orders": nil, "payments": nil}
			for step := range 30 {
				if step == 15 {
					b.create("later", 1)
					want["later"] = nil
				}
				for range random.IntN(6) {
					l := model{origin: []string{"orders", "payments", "later", ""}[random.IntN(4)], a: random.IntN(5)}
					l.value = fmt.Sprintf(`{"n":%d,"a":%d}`, len(letters), l.a)
					r, isCommitted := from(l.origin, 0, l.value), true
					if r.Partition = random.Int32N(2); random.IntN(3) > 0 {
						b.write(r)
					} else {
						isCommitted = random.IntN(2) == 0
						b.check(application.send(t.Context(), []letter{{out: r}}, sendTime))
						b.check(application.end(t.Context(), isCommitted))
					}
					if isCommitted {
						letters = append(letters, l)
					}
				}
				b.settle("dead", fetch.ReadCommitted)

				k := random.IntN(5)
				filter := []struct {
					text    string
					matches func(a int) bool
				}{
					{"", func(int) bool { return true }},
					{fmt.Sprint("a = ", k), func(a int) bool { return a == k }},
					{fmt.Sprint("a != ", k), func(a int) bool { return a != k }},
					{fmt.Sprint("a < ", k), func(a int) bool { return a < k }},
					{fmt.Sprint("a = 4 or a = ", k), func(a int) bool { return a == 4 || a == k }},
				}[random.IntN(5)]
				o := Options{To: []string{"", "", "orders", "payments"}[random.IntN(4)], Where: b.where(filter.text),
					DryRun: random.IntN(6) == 0, Again: random.IntN(10) == 0}
				expected := map[string]int64{}
				for _, l := range letters {
					to := cmp.Or(o.To, l.origin)
					if sent, exists := want[to]; exists && filter.matches(l.a) && (o.Again || !slices.Contains(sent, l.value)) {
						if expected[to]++; !o.DryRun {
							want[to] = append(sent, l.value)
						}
					}
				}
				if !o.DryRun && !o.Again && random.IntN(3) == 0 { // interrupted after its first transaction
					ctx, cancel := context.WithCancel(t.Context())
					first := o
					first.Source, first.sendTime, first.Progress = "dead", -1, func(Result) { cancel() }
					r, _ := Run(ctx, b.client, first)
					cancel()
					for to, n := range r.Returned {
						if expected[to] -= n; expected[to] == 0 {
							delete(expected, to)
						}
					}
				}
				t.Logf("step %d: %q, %+v", step, filter.text, o)
				b.run(o, fmt.Sprint(expected, " failed="), " <nil>\n")
			}
			for topic, values := range want {
				if got := b.values(topic, fetch.ReadUncommitted); !slices.Equal(got, slices.Sorted(slices.Values(values))) {
					t.Errorf("%s has %v, want %v", topic, got, values)
				}
			}
			if groups := b.groups(); len(groups) > 3 {
				t.Errorf("three destinations have the groups %v", groups)
			}
		})
	}
}

func TestRunWithAnotherFilterTakesOver(t *testing.T) {
	for _, to := range []string{"", "orders"} {
		t.Run("to "+to, func(t *testing.T) {
			b := start(t)
			b.fill(1200, "orders")
			second := func(Result) { b.run(Options{To: to, Where: b.where("@key >= 400")}, "map[orders:700]") }
			b.run(Options{Where: b.where("@key < 1000"), Progress: second}, "map[orders:500] failed=0 another run")
			b.hasOnce("orders", 1200)
		})
	}
}

func TestConcurrentFilters(t *testing.T) {
	b := start(t)
	b.fillRandomly(3000)
	var running sync.WaitGroup
	for i, text := range []string{"r = 1", "n < 2000", "n > 1000", "r = 0"} {
		o := Options{Source: "dead", To: []string{"", "orders"}[i%2], Where: b.where(text)}
		running.Go(func() {
			_, err := Run(t.Context(), b.client, o)
			t.Log(err)
		})
	}
	running.Wait()
	b.run(Options{}, "failed=0 <nil>")
	if all := b.values("orders", fetch.ReadCommitted); len(all) != 3000 || len(slices.Compact(all)) != 3000 {
		t.Errorf("%d records", len(all))
	}
}

func TestProgressLimit(t *testing.T) {
	b := start(t)
	const n = 60_000
	ones := b.fillRandomly(n)
	o := Options{Where: b.where("r = 1"), maxPages: 4, DryRun: true}
	predicted := b.run(o, ErrProgressFull.Error()).Returned["orders"]
	o.DryRun = false
	sent := b.run(o, ErrProgressFull.Error(), "without a filter").Returned["orders"]
	if sent != predicted || sent == 0 || sent >= int64(ones) {
		t.Fatalf("%d of %d records were sent, and %d predicted", sent, ones, predicted)
	}
	// A run that can add nothing still postpones the expiry.
	commits := b.control.Inject(brokertest.Fault{Keys: []string{"EndTxn"}, Delay: 1})
	b.run(o, "map[] ", ErrProgressFull.Error())
	commits.Wait(1)
	if groups := b.groups(); len(groups) != 2 {
		t.Errorf("the groups are %v", groups)
	}
	b.run(Options{maxPages: 4}, fmt.Sprintf("map[orders:%d] failed=0 <nil>", n-sent))
	b.hasOnce("orders", n)
}

// The package comment and docs/reference/commands.md state these capacities.
func TestProgressCapacity(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	for _, c := range []struct{ selected, oneIn int }{{300_000, 2}, {70_000, 100}, {40_000, 10_000}} {
		var done pending
		for at, i := int64(0), 0; i < c.selected; i++ {
			if c.oneIn > 2 {
				at += int64(random.ExpFloat64() * float64(c.oneIn))
			}
			for c.oneIn == 2 && random.IntN(2) == 0 {
				at++
			}
			done.add(fetch.Range{From: at, To: at + 1})
			at++
		}
		p := noProgress().after(done, nil)
		if _, pages := p.encode(kadm.TopicID{}); len(pages) > maxPages/2 || p.ranges() > maxRanges/2 {
			t.Errorf("%+v needs %d pages and %d ranges", c, len(pages), p.ranges())
		}
	}
}

func TestSmallMetadataLimit(t *testing.T) {
	b := start(t, brokertest.Set("offset.metadata.max.bytes", "100"))
	b.fillRandomly(1000)
	b.run(Options{Where: b.where("r = 1")}, "map[] ", "offset.metadata.max.bytes")
	b.run(Options{}, "map[orders:1000] failed=0 <nil>")
	b.hasOnce("orders", 1000)
}

func TestMissingPath(t *testing.T) {
	b := start(t)
	b.create("other", 1)
	b.fill(600, "orders") // more than a transaction, and not objects
	b.write(from("orders", 0, `{"id":1}`), from("orders", 0, `{"id":2,"status":"OPEN"}`), from("orders", 0, `{"id":3}`))
	for _, text := range []string{"stauts != REFUNDED", "id > 1 and stauts != x", "@key < 600 or stauts != x", "**.stauts != x",
		"stauts = OPEN", "id > 0 or stauts != x", "stauts not in (a, b)", "@headers.stauts != x", "@key.stauts != x"} {
		for _, o := range []Options{{}, {DryRun: true}, {Again: true}} {
			o.Where = b.where(text)
			b.run(o, "map[] failed=0 "+ErrMissingPath.Error(), "stauts”")
		}
	}
	if b.has("orders"); len(b.groups()) > 0 {
		t.Errorf("the groups are %v", b.groups())
	}
	for text, want := range map[string]string{
		"status != REFUNDED": "map[orders:3]", "@key.status != x": "map[orders:3]", "status not in (OPEN, x)": "map[orders:2]",
		"@headers.__connect.errors.topic != x": "map[orders:603]",
	} {
		b.run(Options{Where: b.where(text), DryRun: true}, want+" failed=0 <nil>")
	}
	b.run(Options{Where: b.where("stauts != x"), To: "other", AllowMissingPaths: true}, "map[other:3] failed=0 <nil>")
	// The only record with the path has been sent.
	b.run(Options{Where: b.where("status = OPEN")}, "map[orders:1] failed=0 <nil>")
	b.run(Options{Where: b.where("status != REFUNDED")}, "map[orders:2] failed=0 <nil>\n[]")
}

func TestMissingPathNamesNoOtherPath(t *testing.T) {
	b := start(t)
	b.write(from("orders", 0, `{"n":1}`), from("orders", 0, `{"id":2}`))
	r := b.run(Options{Where: b.where("id = 2 or stauts != x")}, ErrMissingPath.Error())
	if len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "stauts") {
		t.Error(r.Notes)
	}
}

// A partition that the check could not read must not be sent unchecked.
func TestMissingPathInUnreadablePartition(t *testing.T) {
	b := start(t)
	b.write(from("orders", 0, `{"id":1}`))
	b.control.Inject(brokertest.Fault{Keys: []string{"Fetch"}, Topic: "dead", Error: "CORRUPT_MESSAGE"})
	b.run(Options{Where: b.where("id != 2")}, "map[] failed=0 cannot read partition 0")
	b.run(Options{Where: b.where("id != 2")}, "map[orders:1] failed=0 <nil>")
}

func TestDeletingExcludedRecordsIsNoWarning(t *testing.T) {
	b := start(t)
	b.write(from("orders", 0, "a"), from("later", 0, "b"), from("orders", 0, "c"))
	b.run(Options{Where: b.where("@key != a")}, "map[orders:1] failed=1 <nil>")
	b.trim("dead", 1)
	b.run(Options{Where: b.where("@key != a")}, "map[] failed=1 <nil>\n[]")
	b.trim("dead", 2)
	b.run(Options{Where: b.where("@key != a")}, "deleted before they could be retried")
}

// storeLegacy commits progress as earlier releases do: version 1, in a group for the filter.
func (b *bed) storeLegacy(to, filter string, unsent pending) {
	t, err := findTopic(b.Context(), b.client, "dead")
	b.check(err)
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "dead", At: unsent.next(), LeaderEpoch: -1, Metadata: unsent.encode(t.ID)[0]})
	b.check(b.admin.CommitAllOffsets(b.Context(), groupOf(&Options{Source: "dead", To: to, Where: b.where(filter)}), offsets))
}

func failToDecode(context.Context, *kgo.Record) (where.Record, error) { return where.Record{}, io.EOF }

func TestLegacyProgressWithoutFilter(t *testing.T) {
	b := start(t)
	b.create("other", 1)
	b.fill(6, "orders")
	b.storeLegacy("", "", pending{{From: 1, To: 2}}.with(pendingFrom(3)))
	b.storeLegacy("orders", "", pending{{From: 0, To: 3}}.with(pendingFrom(4)))
	b.storeLegacy("other", "", pendingFrom(6))
	b.run(Options{Where: b.where("@key < 5")}, "map[orders:2] failed=0 <nil>")
	b.run(Options{To: "other", Where: b.where("@key < 5")}, "map[] failed=0 <nil>")
	b.run(Options{To: "orders"}, "map[orders:1] failed=0 <nil>")
	b.has("orders", "0:1", "0:4", "0:5")
}

func TestLegacyProgressWithFilter(t *testing.T) {
	b := start(t)
	b.fill(6, "orders")
	const trial = "@key < 3"
	b.storeLegacy("", trial, pending{{From: 1, To: 2}}.with(pendingFrom(5))) // it has sent 0 and 2
	for _, o := range []Options{{}, {DryRun: true}, {To: "orders"}, {Where: b.where("@key > 0")}} {
		b.run(o, "map[] failed=0 "+ErrUncertain.Error())
	}
	b.has("orders")
	b.run(Options{Where: b.where("@key = 5")}, "map[orders:1] failed=0 <nil>")
	b.run(Options{Where: b.where(trial), To: "orders", DryRun: true}, "map[orders:1] failed=0 <nil>")

	// Without a verdict on each record, the import is incomplete.
	b.run(Options{Where: b.where(trial), Decode: failToDecode}, "map[] failed=1 <nil>")
	b.run(Options{}, "map[] failed=0 "+ErrUncertain.Error())

	b.run(Options{Where: b.where(trial)}, "map[orders:1] failed=0 <nil>")
	b.run(Options{To: "orders", DryRun: true}, "map[orders:2] failed=0 <nil>")
	b.run(Options{}, "map[orders:2] failed=0 <nil>")
	b.has("orders", "0:5", "0:1", "0:3", "0:4")

	// The earlier release continues.
	b.fill(2, "orders")
	b.storeLegacy("", trial, pendingFrom(8))
	b.run(Options{}, "map[] failed=0 "+ErrUncertain.Error())
	b.run(Options{Again: true}, "map[orders:8] failed=0 <nil>")
	b.run(Options{}, "map[] failed=0 <nil>")
}

// Each filter has a failed record that the other has examined.
func TestLegacyFiltersBlockEachOther(t *testing.T) {
	b := start(t)
	b.fill(7, "orders")
	b.storeLegacy("", "@key < 2", pending{{From: 1, To: 2}}.with(pendingFrom(6))) // it has sent 0
	b.storeLegacy("", "@key > 3", pending{{From: 5, To: 6}}.with(pendingFrom(6))) // it has sent 4
	b.run(Options{Where: b.where("@key > 3"), DryRun: true}, "map[] failed=0 "+ErrUncertain.Error(), "a dry run does not")
	b.run(Options{Where: b.where("@key < 2"), DryRun: true}, "map[] failed=0 "+ErrUncertain.Error())
	if r := b.run(Options{Where: b.where("@key > 3")}, "map[] failed=0 "+ErrUncertain.Error(), "now converted"); r.Done != 0 {
		t.Errorf("%+v", r)
	}
	b.has("orders")
	b.run(Options{Where: b.where("@key < 2")}, "map[orders:1] failed=0 <nil>")
	b.run(Options{Where: b.where("@key > 3")}, "map[orders:2] failed=0 <nil>")
	b.run(Options{}, "map[orders:2] failed=0 <nil>")
	b.has("orders", "0:1", "0:5", "0:6", "0:2", "0:3")
}

func TestIncompleteImportIsReported(t *testing.T) {
	b := start(t)
	b.fill(2, "orders")
	b.storeLegacy("", "@key < 1", pendingFrom(2))
	b.run(Options{Where: b.where("@key < 1"), Decode: failToDecode}, "map[] failed=0 <nil>", "cannot be converted", "offset 0", "EOF")
}

// A share group's dead letter can outlive its original.
func TestImportWithoutOriginal(t *testing.T) {
	b := start(t)
	b.write(dead("", sharePrefix+"topic=orders", sharePrefix+"partition=1", sharePrefix+"offset=0"), from("orders", 0, "b"))
	b.storeLegacy("", "@key = a", pendingFrom(2))
	b.run(Options{Where: b.where("@key = a")}, "map[] failed=0 <nil>")
	b.run(Options{}, "map[orders:1] failed=1 <nil>")
}

// The console needs a dry run before it can take over.
func TestDryRunAfterKilledRun(t *testing.T) {
	b := start(t)
	b.fill(1, "orders")
	group := b.run(Options{}, "map[orders:1]").Group
	b.fill(2, "orders")
	p, err := newProducer(t.Context(), b.client, group)
	b.check(err)
	defer p.kafka.Close()
	b.check(p.addProgress(t.Context(), group, client.TopicPartition{Topic: "dead"}, 2, []string{""}))
	for _, to := range []string{"", "orders"} {
		b.run(Options{To: to, DryRun: true}, "map[orders:2] failed=0 <nil>", "was killed")
	}
	b.run(Options{}, "map[orders:2] failed=0 <nil>")
}

// Another run commits between a dry run's requests for two pages.
func TestDryRunBetweenPages(t *testing.T) {
	b := start(t)
	const n = 30_000
	ones := b.fillRandomly(n)
	group := b.run(Options{Where: b.where("r = 1")}, "failed=0 <nil>").Group
	pages, err := fetchCommitted(t.Context(), b.client, group)
	if b.check(err); len(pages) < 2 {
		t.Fatal("the progress has one page")
	}
	b.check(b.client.Commit(t.Context(), groupOfPage(group, 1), map[client.TopicPartition]int64{{Topic: "dead"}: 1}))
	b.run(Options{DryRun: true}, "map[] ", errMetadata.Error(), "Try again after that run")

	fetches := b.control.Inject(brokertest.Fault{Keys: []string{"OffsetFetch"}, Count: true})
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		if r, err := Run(t.Context(), b.client, Options{Source: "dead", DryRun: true}); err != nil || r.Returned["orders"] != int64(n-ones) {
			t.Errorf("%+v, %v", r, err)
		}
	})
	fetches.Wait(3)
	b.check(b.admin.CommitAllOffsets(t.Context(), groupOfPage(group, 1), pages[1].Offsets()))
}

// Neither a deleted destination nor a predecessor of the source makes a group uncertain.
func TestUnrelatedGroups(t *testing.T) {
	b := start(t)
	b.create("scratch", 1)
	b.fill(2, "orders")
	b.run(Options{To: "scratch"}, "map[scratch:2]")
	b.must(b.admin.DeleteTopic(t.Context(), "scratch"))
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "dead", At: 9, LeaderEpoch: -1, Metadata: pendingFrom(9).encode(kadm.TopicID{1})[0]})
	for _, o := range []Options{{Source: "dead", To: "orders"}, {Source: "dead", Where: b.where("a = 1")}} {
		b.check(b.admin.CommitAllOffsets(t.Context(), groupOf(&o), offsets))
	}
	b.run(Options{}, "map[orders:2] failed=0 <nil>")
}

func TestGroupsCannotBeListed(t *testing.T) {
	b := start(t)
	b.fill(1, "orders")
	b.control.Inject(brokertest.Fault{Keys: []string{"ListGroups"}, Error: "UNKNOWN_SERVER_ERROR"})
	b.run(Options{}, "map[] failed=0 cannot list the groups")
}

func TestProgressFormats(t *testing.T) {
	id := kadm.TopicID{1}
	for _, c := range []struct {
		offset   int64
		metadata string
		want     string
	}{
		{9, "1:AQAAAAAAAAAAAAAAAAAAAAMC", "[{3 5} {9 end}] [{3 5}] [] false"},
		{9, "1:AQAAAAAAAAAAAAAAAAAAAAMCBAA", "[{3 5} {9 end}] [{3 5}] [] true"},
		{9, "2:AQAAAAAAAAAAAAAAAAAAAHgBAA4A8f8BBwAAAAAAAAABAQQDAgEAAP__AJQAFA", "[{1 5} {9 end}] [{3 5}] [[7 0 0 0 0 0 0 0]] true"},
	} {
		p, err := decodeProgress(id, c.offset, c.metadata)
		if err != nil {
			t.Fatal(c.metadata, err)
		}
		if got := strings.ReplaceAll(fmt.Sprint(p.unsent, p.failed, p.imported, p.isCurrent), "9223372036854775807", "end"); got != c.want {
			t.Errorf("%s: %s", c.metadata, got)
		}
	}
}

// An earlier release has stored this for five records, of which the second has failed.
func TestCapturedLegacyProgress(t *testing.T) {
	if got := groupOf(&Options{Source: "dead", Where: (&bed{T: t}).where("@key < 3")}); got != "weir-redrive-dead-b3abbfc572b3a4d2" {
		t.Error(got)
	}
	id := kadm.TopicID([]byte("\xcc>&\xf5H\xcbIv\xbbD\x9a\xe8\r\x1b\xf94"))
	failed := pending{{From: 1, To: 2}}
	p, err := decodeProgress(id, 5, "1:zD4m9UjLSXa7RJroDRv5NAEB")
	if err != nil || p.isCurrent || !p.equal(&progress{unsent: failed.with(pendingFrom(5)), failed: failed}) {
		t.Errorf("%+v, %v", p, err)
	}
}

func FuzzProgress(f *testing.F) {
	id := kadm.TopicID{1}
	f.Add(uint32(9), "1:AQAAAAAAAAAAAAAAAAAAAAMCBAA", []byte("\x01abcdefgh\x01\x01\x04\x03\x02"))
	f.Add(uint32(9), "2:AQAAAAAAAAAAAAAAAAAAAHgBAA4A8f8BBwAAAAAAAAABAQQDAgEAAP__AJQAFA", []byte{})
	f.Fuzz(func(t *testing.T, next uint32, metadata string, inflated []byte) {
		join := func(pages []string) string { return strings.ReplaceAll(strings.Join(pages, ""), continued, "") }
		// Mutations of the compressed text would rarely pass its checksum.
		for _, text := range []string{metadata, join(paginate(version2, append(id[:], deflate(inflated, 0)...)))} {
			p, err := decodeProgress(id, int64(next), text)
			if err != nil {
				if !errors.Is(err, errMetadata) && !errors.Is(err, errOtherTopic) {
					t.Error(err)
				}
				continue
			}
			offset, pages := p.encode(id)
			again, err := decodeProgress(id, offset, join(pages))
			if err != nil || !again.equal(p) || !again.isCurrent || offset > int64(next) || len(p.failed.without(p.unsent)) > 0 {
				t.Errorf("%+v becomes %+v, %v", p, again, err)
			}
		}
	})
}

func TestSetOperations(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	set := func(bits uint16) (p pending) {
		for i := range int64(16) {
			p.add(fetch.Range{From: i, To: i + int64(bits>>i&1)})
		}
		return p
	}
	for range 10_000 {
		a, b, i := uint16(random.Uint32()), uint16(random.Uint32()), random.Int64N(16)
		if !slices.Equal(set(a).with(set(b)), set(a|b)) || !slices.Equal(set(a).without(set(b)), set(a&^b)) ||
			set(a).has(i) != (a>>i&1 == 1) {
			t.Fatalf("%v and %v at %d", set(a), set(b), i)
		}
	}
}

// encode returns the metadata in version 1, as earlier releases have stored it.
func (p pending) encode(id kadm.TopicID) (pages []string) {
	return paginate(version1, appendRanges(id[:], p[:len(p)-1]))
}
