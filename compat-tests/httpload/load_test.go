package httpload

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	compat "weir/compat-tests"
	"weir/internal/testkit/testseed"
)

const (
	envLoad = "WEIR_COMPAT_HTTP_LOAD" // duration of the test; the default is 30s

	// longest is how long the test may go on, as a multiple of its duration, until each kind of
	// request has succeeded. A busy machine needs more time.
	longest = 10

	memoryMiB = 512
	clients   = 12 // that send requests at the same time
	// probeWithin is how long a probe may take on a busy machine.
	probeWithin = 5 * time.Second
)

func TestMain(m *testing.M) { compat.Main(m) }

// TestLoad ends with an error if the broker ends, loses a record, or does not answer a probe.
func TestLoad(t *testing.T) {
	lasts := 30 * time.Second
	if text := os.Getenv(envLoad); text != "" {
		var err error
		if lasts, err = time.ParseDuration(text); err != nil {
			t.Fatal(err)
		}
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // the other processors are for the broker
	target := startLimited(t)
	seed := testseed.Get(t)

	target.fill(t)
	records := startRecords(t, target.broker.Addr)
	var outcomes tally
	began := time.Now()
	goesOn := func() bool {
		took := time.Since(began)
		return target.broker.Running() && (took < lasts || took < longest*lasts && len(outcomes.missing()) > 0)
	}
	var group sync.WaitGroup
	for i := range clients {
		group.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			for goesOn() {
				r := requests[random.IntN(len(requests))]
				outcomes.add(r.name, r.send(target, random))
			}
		})
	}
	memory := watchMemory(target.broker.PID, goesOn)
	for goesOn() {
		if err := target.probe(); err != nil {
			t.Errorf("after %s: %v", time.Since(began).Round(time.Second), err)
		}
		time.Sleep(time.Second)
	}
	group.Wait()
	if !target.broker.Running() {
		t.Fatal("the broker has ended")
	}
	records.check(t)
	outcomes.check(t)
	most := <-memory
	t.Logf("the broker has used up to %d MiB", most)
	if most > memoryMiB {
		t.Errorf("a container with %d MiB would have ended the broker", memoryMiB)
	}
}

// target is a broker with all its HTTP parts.
type target struct {
	broker                  *compat.Broker
	pages, rest, registry   string // addresses
	cluster                 string // its id
	client, impatientClient *http.Client
}

// startLimited starts a broker that may use only memoryMiB.
func startLimited(t *testing.T) *target {
	t.Helper()
	x := &target{
		pages:           compat.FreeAddress(t),
		rest:            compat.FreeAddress(t),
		registry:        compat.FreeAddress(t),
		client:          &http.Client{Timeout: 2 * time.Minute},
		impatientClient: &http.Client{Timeout: probeWithin},
	}
	t.Setenv("GOMEMLIMIT", fmt.Sprint(memoryMiB*8/10, "MiB")) // as the broker does in a container
	x.broker = compat.Start(t, "http.listeners="+x.pages, "rest.listeners="+x.rest,
		"schema.registry.listeners=http://"+x.registry, "group.initial.rebalance.delay.ms=0", "http.pprof.enable=true",
		// The disk of the test is not under test.
		"log.retention.bytes=100000000", "log.segment.bytes=50000000", "log.retention.check.interval.ms=5000",
		"file.delete.delay.ms=1000", "message.max.bytes=40000000")
	return x
}

// probe asks for the health as Kubernetes does, with a connection of its own.
func (x *target) probe() error {
	x.impatientClient.CloseIdleConnections()
	resp, err := x.impatientClient.Get("http://" + x.pages + "/healthz")
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("/healthz has status %d", resp.StatusCode)
	}
	return nil
}

// watchMemory returns the most memory that a process uses while the test goes on, in MiB. It does
// not count mapped files, which a full container writes back.
func watchMemory(pid int, goesOn func() bool) <-chan int {
	most := make(chan int, 1)
	go func() {
		highest := 0
		for goesOn() {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
			if m := anonymous.FindSubmatch(status); m != nil {
				kilobytes, _ := strconv.Atoi(string(m[1]))
				highest = max(highest, kilobytes>>10)
			}
			time.Sleep(100 * time.Millisecond)
		}
		most <- highest
	}()
	return most
}

var anonymous = regexp.MustCompile(`RssAnon:\s+(\d+) kB`)

// tally counts the outcomes of the requests by their names.
type tally struct {
	mu    sync.Mutex
	names map[string]map[string]int
}

func (c *tally) add(name, outcome string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names == nil {
		c.names = map[string]map[string]int{}
	}
	if c.names[name] == nil {
		c.names[name] = map[string]int{}
	}
	c.names[name][outcome]++
}

// missing returns the kinds of requests of which none has succeeded.
func (c *tally) missing() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	isGood := func(outcome string) bool { return strings.HasPrefix(outcome, "2") || outcome == "stopped" }
	var names []string
	for _, r := range requests {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(c.names[r.name])), isGood) {
			names = append(names, r.name)
		}
	}
	return names
}

// check fails if no request of a kind has succeeded, because then the load has not reached the code
// that it is for.
func (c *tally) check(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(c.names)) {
		t.Logf("%s: %v", name, c.names[name])
	}
	if missing := c.missing(); len(missing) > 0 {
		t.Errorf("no request has succeeded of these kinds: %s", strings.Join(missing, ", "))
	}
}
