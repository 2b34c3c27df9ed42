package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/workload"
)

const (
	envLasts = "WEIR_COMPAT_FAULTS"      // duration of the faults; the default is 10m
	envOnly  = "WEIR_COMPAT_FAULTS_ONLY" // the kinds of fault to use, separated by commas
	// flags of a proxy in front of the cluster: "--base-port -1" or "--single"
	envProxy = "WEIR_COMPAT_FAULTS_PROXY"
	// folder for the brokers' logs, and for their data if the test fails
	envKeep = "WEIR_COMPAT_FAULTS_KEEP"

	partitions = 6

	// limit after a fault until all replicas are in sync and all preferred leaders lead
	healWithin = time.Minute
	// limit after the last fault until all records are acknowledged, read and moved
	settleWithin = 2 * time.Minute
)

// run is a cluster with its faults.
type run struct {
	t           *testing.T
	network     *network
	store       *compat.Store // has the older records of the busy topics; may be nil
	nodes       []*node
	controllers []*node // the dedicated ones, which nodes omits
	factor      int16   // replication factor of new topics
	random      *rand.Rand
	began       time.Time
	roll        time.Duration // segment.ms of the tiered topics
	damaged     int           // batches
	admin       *kgo.Client   // connects to the brokers directly, never through the proxy
}

// Faults of all kinds happen to three brokers while producers, transactions and groups of both
// protocols are active. No acknowledged record is lost or duplicated, transactions are complete or
// absent, replicas are intact and equal, no broker keeps telling clients old metadata, and the cluster
// recovers after each fault.
func TestFaults(t *testing.T) {
	lasts := 10 * time.Minute
	if text := os.Getenv(envLasts); text != "" {
		var err error
		if lasts, err = time.ParseDuration(text); err != nil {
			t.Fatal(err)
		}
	}
	seed := testseed.Get(t)
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	r := newRun(t, binary, []layout{joined, static}[seed%2], true)
	for faults, possible := range map[string]bool{"links": r.network.real, "disks": r.nodes[0].image != ""} {
		if !possible { // A skipped subtest appears in the soak's table.
			t.Run(faults, func(t *testing.T) { t.Skip("these faults need root, ip, nft and loop devices") })
		}
	}
	// The final checks need a request for each tiered segment, so a long run has longer segments.
	r.roll = lasts / 300
	r.underLoad(func(w *workload.Workload) {
		for time.Since(r.began) < lasts && !t.Failed() {
			what := r.fault()
			// Without all votes, the next fault could cost the majority for good.
			if r.random.IntN(3) > 0 || what == "metadata" {
				r.healed(what, w)
			}
		}
		r.healed("the last fault", w)
	})
	if n := len(r.store.Objects("/weir/")); n < partitions {
		t.Errorf("tiered storage has only %d objects", n)
	}
}

// underLoad calls disturb while clients of all kinds are active. Then it checks all records, and
// the files of all replicas.
func (r *run) underLoad(disturb func(*workload.Workload)) {
	t := r.t
	seeds := r.seeds()
	if flags := strings.Fields(os.Getenv(envProxy)); len(flags) > 0 {
		// The proxy runs in the clients' network, so faults also separate it from brokers.
		flags = append([]string{"--upstream", strings.Join(seeds, ","), "--listen", "127.0.0.1:0"}, flags...)
		seeds = []string{compat.StartProxy(t, flags...)[""]}
	}
	pause := 10 * time.Millisecond
	if r.store != nil {
		pause *= 2 // the tiered topic has as many producers again
	}
	w := workload.Start(t, workload.Config{
		Client: func() []kgo.Opt {
			// With the client's default of four retries, a broker that forgets a topic fails records.
			return common(seeds, kgo.UnknownTopicRetries(4), kgo.TransactionTimeout(20*time.Second),
				kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second), kgo.RebalanceTimeout(10*time.Second))
		},
		Seed: testseed.Get(t), Partitions: partitions, Replicas: r.factor, Producers: 4, Members: 3,
		Pause: pause, Roll: max(r.roll, 2*time.Second), Timeout: settleWithin,
		Groups: true, Transactions: true, Tiered: r.store != nil,
	})
	defer w.Close()

	var changing sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	defer changing.Wait()
	defer stop()
	changes := &changes{}
	changing.Go(func() { changes.make(ctx, t, seeds) })
	for _, b := range r.nodes {
		changing.Go(func() { changes.read(ctx, t, b) })
	}
	r.logf("all clients make progress")
	disturb(w)
	w.Stop()
	stop()
	changing.Wait()
	r.intact() // before a read can lead a broker to the damage
	w.Finish()
	compat.CheckCommits(t, r.seeds()...)
	if err := workload.CompareReplicas(t.Context(), r.admin); err != nil {
		t.Error(err)
	}
}

func newRun(t *testing.T, binary string, quorum layout, tiered bool) *run {
	dir := t.TempDir()
	r := &run{t: t, factor: brokers, random: rand.New(rand.NewPCG(testseed.Get(t), 0))}
	t.Cleanup(func() { keep(t, dir) })
	r.network, r.store, r.nodes = startCluster(t, dir, binary, quorum, tiered)
	r.nodes, r.controllers = r.nodes[:brokers:brokers], r.nodes[brokers:]
	t.Cleanup(func() { keepData(t, dir) })
	client, err := kgo.NewClient(common(r.seeds())...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	r.admin, r.began = client, time.Now()
	return r
}

// keep checks the brokers' logs for panics, and copies the logs to the folder in
// WEIR_COMPAT_FAULTS_KEEP, if that is set.
func keep(t *testing.T, dir string) {
	for id := range largestCluster {
		name := fmt.Sprintf("%d.log", id+1)
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			continue
		}
		if at := strings.Index(string(text), "panic: "); at >= 0 {
			t.Errorf("broker %d panicked:\n%.3000s", id+1, text[at:])
		}
		if folder := os.Getenv(envKeep); folder != "" {
			if err := errors.Join(os.MkdirAll(folder, 0o755), os.WriteFile(filepath.Join(folder, name), text, 0o644)); err != nil {
				t.Error(err)
			}
		}
	}
}

// keepData copies the data of a failed test to the same folder. The brokers may still be running.
func keepData(t *testing.T, dir string) {
	if folder := os.Getenv(envKeep); folder != "" && t.Failed() {
		if err := os.MkdirAll(folder, 0o755); err != nil {
			t.Error(err)
		}
		if out, err := exec.Command("cp", "-r", dir, filepath.Join(folder, "data")).CombinedOutput(); err != nil {
			t.Logf("%v: %s", err, out)
		}
	}
}

func (r *run) seeds() (seeds []string) {
	for _, b := range r.nodes {
		seeds = append(seeds, b.addr)
	}
	return seeds
}

// common returns the options of all clients. When a broker dies, its connections, or those of a
// proxy in front of it, may close before the first response. Without AlwaysRetryEOF, the client
// takes that for a listener with TLS and gives up.
func common(seeds []string, more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{kgo.SeedBrokers(seeds...), kgo.AlwaysRetryEOF(), kgo.DisableClientMetrics(), kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(10 * time.Second),
		kgo.RetryBackoffFn(func(n int) time.Duration { return min(time.Duration(n)*50*time.Millisecond, 500*time.Millisecond) }),
		kgo.DialTimeout(3 * time.Second), kgo.RequestTimeoutOverhead(5 * time.Second), kgo.FetchMaxWait(500 * time.Millisecond)}, more...)
}

func (r *run) logf(format string, args ...any) {
	r.t.Logf("%s %6.1f %s", time.Now().Format("15:04:05.000"), time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

// healed waits until the cluster has recovered from a fault.
func (r *run) healed(after string, w *workload.Workload) {
	r.t.Helper()
	start := time.Now()
	for {
		for _, b := range slices.Concat(r.nodes, r.controllers) {
			if b.gone() {
				r.t.Fatalf("broker %d ended unexpectedly: %v\n%s", b.id, b.cmd.ProcessState, b.readErrors())
			}
		}
		why := r.sick()
		if why == "" {
			why = r.missingVotes()
		}
		if why == "" {
			break
		}
		if time.Since(start) > healWithin {
			for _, b := range r.nodes {
				r.t.Logf("last errors of broker %d:\n%s", b.id, b.readErrors())
			}
			// The status shows a disk that still counts as hung, and links that count as cut.
			status, err := exec.Command(r.nodes[0].args[0], "cluster", "status", "--bootstrap-server", r.nodes[0].addr).CombinedOutput()
			r.t.Logf("weir cluster status (error: %v):\n%s", err, status)
			r.t.Fatalf("the cluster has not recovered %v after %s: %s", healWithin, after, why)
		}
		time.Sleep(50 * time.Millisecond) // clients can only poll
	}
	r.logf("recovered after %.1fs; the longest time without an acknowledgement was %.1fs", time.Since(start).Seconds(), w.LongestGap().Seconds())
}

// some waits for a random time, which varies the length of a fault.
func (r *run) some(from, to time.Duration) {
	time.Sleep(from + time.Duration(r.random.Int64N(int64(to-from))))
}

// fault causes a random fault, ends it after a while, and returns its kind.
func (r *run) fault() string {
	kinds := []string{"kill", "kill", "freeze", "roll", "all"}
	if r.network.real {
		kinds = append(kinds, "cut", "cut", "alone")
	}
	if r.nodes[0].mounted {
		kinds = append(kinds, "full", "full", "corrupt", "corrupt", "corrupt", "metadata")
	}
	if r.nodes[0].image != "" {
		kinds = append(kinds, "power", "power", "hung", "hung")
	}
	if only := os.Getenv(envOnly); only != "" {
		possible := kinds
		kinds = strings.Split(only, ",")
		for _, kind := range kinds {
			if !slices.Contains(possible, kind) {
				r.t.Fatalf("%s: %q is none of the faults that are possible here: %q", envOnly, kind, slices.Compact(possible))
			}
		}
	}
	kind := kinds[r.random.IntN(len(kinds))]
	one, other := r.nodes[r.random.IntN(brokers)], r.nodes[r.random.IntN(brokers)]
	for other == one {
		other = r.nodes[r.random.IntN(brokers)]
	}
	switch kind {
	case "kill":
		r.logf("broker %d is killed", one.id)
		one.kill()
		r.some(0, 6*time.Second)
		one.begin()
		one.awaitReady()
	case "freeze":
		r.logf("broker %d is frozen", one.id)
		one.signal(syscall.SIGSTOP)
		r.some(500*time.Millisecond, 15*time.Second)
		one.signal(syscall.SIGCONT)
	case "roll":
		r.logf("the brokers are restarted one after the other")
		for _, b := range r.nodes {
			b.stop()
			b.begin()
			b.awaitReady()
			r.some(0, 2*time.Second)
		}
	case "all":
		r.logf("all brokers are killed")
		for _, b := range r.nodes {
			b.kill()
		}
		for _, i := range r.random.Perm(brokers) {
			r.nodes[i].begin()
			r.some(0, time.Second)
		}
		for _, b := range r.nodes {
			b.awaitReady()
		}
	case "cut":
		both := r.random.IntN(2) == 0
		r.logf("broker %d cannot send to broker %d; in both directions: %v", one.id, other.id, both)
		r.network.cut(one.id, other.id)
		if both {
			r.network.cut(other.id, one.id)
		}
		r.some(500*time.Millisecond, 20*time.Second)
		r.network.heal()
	case "alone":
		clients := r.random.IntN(2) == 0
		r.logf("broker %d is disconnected from the others; also from clients: %v", one.id, clients)
		for _, b := range r.nodes {
			if b != one {
				r.network.cut(one.id, b.id)
				r.network.cut(b.id, one.id)
			}
		}
		if clients {
			r.network.cut(0, one.id)
		}
		one.isAlone.Store(true)
		r.some(500*time.Millisecond, 20*time.Second)
		r.network.heal()
		one.isAlone.Store(false)
	case "full":
		r.logf("the disk of broker %d is full", one.id)
		free := one.fill()
		r.some(500*time.Millisecond, 20*time.Second)
		free()
	case "power":
		r.logf("broker %d loses power", one.id)
		one.losePower()
		r.some(0, 6*time.Second)
		one.begin()
		one.awaitReady()
	case "hung":
		r.logf("the disk of broker %d hangs", one.id)
		thaw := one.hang()
		r.some(500*time.Millisecond, 30*time.Second)
		thaw()
	case "corrupt":
		for range 1 + r.random.IntN(4) {
			r.corruptPartition()
		}
		r.some(0, 5*time.Second)
	case "metadata":
		r.corruptMetadata(one)
	}
	r.logf("%s is over", kind)
	return kind
}
