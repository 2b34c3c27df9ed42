package reset

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
	"weir/internal/testkit/testseed"
)

// No test can break the next one: after any test and a reset, a probe has the same result as on a new
// broker, although its clients have stayed connected. Each client gets 200 generated tests: four suites
// of 25 on one broker, and four on three. WEIR_COMPAT_SCRIPT replaces them with scripts, such as
// "delete orders; reset; probe", with | between them.
func TestSuites(t *testing.T) {
	suites, tests := 4, 25
	if testing.Short() {
		suites, tests = 1, 4
	}
	seeds := testseed.Range(t, suites)
	// The clients mostly wait, so more run concurrently than -parallel allows.
	slots := make(chan struct{}, 4*runtime.GOMAXPROCS(0))
	inTurn := func(t *testing.T, name string, test func(*testing.T)) {
		slots <- struct{}{}
		defer func() { <-slots }()
		t.Run(name, test)
	}
	defer used.log(t)
	var all sync.WaitGroup
	defer all.Wait()
	for _, client := range clients.WithShareConsumers() {
		for _, nodes := range []int{1, 3} {
			all.Go(func() {
				t.Run(fmt.Sprintf("%s/nodes=%d", client.Name, nodes), func(t *testing.T) {
					var want result
					inTurn(t, "new", func(t *testing.T) { want = probeNewBroker(t, client, nodes) })
					if want == nil {
						t.Fatal("there is no result to compare with; -run must not exclude the subtest new")
					}
					if script := os.Getenv("WEIR_COMPAT_SCRIPT"); script != "" {
						for i, script := range strings.Split(script, "|") {
							inTurn(t, fmt.Sprint("script=", i), func(t *testing.T) { startSuite(t, client, nodes).run(script, want) })
						}
						return
					}
					for seed := range seeds {
						inTurn(t, fmt.Sprint("seed=", seed), func(t *testing.T) {
							startSuite(t, client, nodes).run(generate(seed, client.Name, nodes, tests), want)
						})
					}
				})
			})
		}
	}
}

func probeNewBroker(t *testing.T, client clients.Client, nodes int) result {
	got, err := startSuite(t, client, nodes).probe()
	if err != nil {
		t.Fatalf("the probe fails on a new broker: %v", err)
	}
	return got
}

// suite is a broker and its connected clients.
type suite struct {
	t      *testing.T
	broker ephemeral
	tools  *kgo.Client
	admin  *kadm.Client
	limit  time.Duration // for a wait that must succeed

	client     clients.Client
	producer   *clients.Producer
	consumers  map[string]*clients.Consumer // by topic
	received   map[string][]clients.Record  // by topic, since the last reset
	mustRejoin bool                         // the next probe waits for the consumers' positions
	sinceProbe []string                     // the steps
	deleted    string                       // the last topic with a consumer that a step has deleted
	deletedAt  time.Time

	history [][]string // the steps and errors of each test, including the probes
}

func startSuite(t *testing.T, client clients.Client, nodes int) *suite {
	args := []string{"--nodes", fmt.Sprint(nodes)}
	for _, config := range []string{
		fmt.Sprint("default.replication.factor=", nodes),
		"group.share.heartbeat.interval.ms=500", "group.share.min.heartbeat.interval.ms=500",
	} {
		args = append(args, "--set", config)
	}
	s := &suite{
		t: t, broker: startWithFixtures(t, "testdata/fixtures", args...), limit: compat.WaitLimit, client: client,
		consumers: map[string]*clients.Consumer{}, received: map[string][]clients.Record{}, history: [][]string{nil},
	}
	s.startTools()
	s.connect(orders)
	return s
}

// run runs steps that are separated by semicolons.
func (s *suite) run(script string, want result) {
	defer func() {
		if s.t.Failed() {
			s.report()
		}
	}()
	var steps []string // since the last reset
	for step := range strings.SplitSeq(script, ";") {
		step = strings.TrimSpace(step)
		s.note("%s", step)
		switch step {
		case "reset":
			s.reset(steps)
			steps = nil
		case "probe":
			got, err := s.probe()
			for range 2 { // a probe ends at its first symptom, but the producer and a consumer can each have one
				symptoms := s.symptoms(err)
				if err == nil || len(s.excepted(symptoms)) == 0 {
					break
				}
				s.reset(symptoms)
				s.note("probe")
				got, err = s.probe()
			}
			s.sinceProbe = nil
			if lines := differences(got, want, err == nil); err != nil || len(lines) > 0 {
				s.t.Fatalf("the probe's result is not that on a new broker (error: %v)\n%s", err, strings.Join(lines, "\n"))
			}
		default:
			steps, s.sinceProbe = append(steps, step), append(s.sinceProbe, step)
			if err := s.step(step); err != nil {
				s.note("  failed: %.300v", err)
			}
		}
	}
}

// reset resets the broker after a test with these steps.
func (s *suite) reset(steps []string) {
	url := s.broker.Reset
	if s.resetsAllMembers() {
		url += "?members=all"
	}
	excepted := s.excepted(append(s.symptoms(nil), steps...))
	compat.Reset(s.t, url)
	// Clients are closed only now, because a fault or a stopped broker would block them.
	for name, e := range excepted {
		s.note("  closing %s, because %s", name, e.reason)
		used.add(e)
		if s.disconnect(name); name != "producer" { // a consumer commits when it closes
			compat.Reset(s.t, url)
		}
	}
	s.mustRejoin = s.mustRejoin || s.resetsAllMembers() || slices.ContainsFunc(steps, evicts.MatchString)
	clear(s.received)
	s.history = append(s.history, nil)
	s.connect(orders)
}

// value is the value of all records that the current test writes.
func (s *suite) value() string { return fmt.Sprint("test-", len(s.history)) }

// patience returns the context for a call that must return.
func (s *suite) patience() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), s.limit)
	s.t.Cleanup(cancel)
	return ctx
}

func (s *suite) note(format string, args ...any) {
	last := &s.history[len(s.history)-1]
	*last = append(*last, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

// report logs the last tests, and the broker's view.
func (s *suite) report() {
	for i := max(len(s.history)-5, 0); i < len(s.history); i++ {
		s.t.Logf("test-%d:\n%s", i+1, strings.Join(s.history[i], "\n"))
	}
	for topic := range s.consumers {
		group, _ := s.broker.try("/groups/describe", fmt.Sprintf(`{"group":%q}`, topic)) // an error has a body too
		s.t.Logf("%s", group)
	}
	var findings struct{ Text any }
	if body, err := s.broker.try("/findings/list", "{}"); err == nil && json.Unmarshal(body, &findings) == nil {
		s.t.Log("findings:", findings.Text)
	}
}
