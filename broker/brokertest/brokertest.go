package brokertest

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/broker"
	"weir/config"
)

// startTimeout limits the start of a broker or cluster. A start takes milliseconds, but a busy
// machine can take much longer.
const startTimeout = 2 * time.Minute

const defaultListeners = "listeners=PLAINTEXT://127.0.0.1:0"

// Option changes how Start and StartCluster run brokers.
type Option func(*options)

type options struct {
	set     []string // key=value
	network *Network // nil for real sockets
}

// Set gives a broker setting, as in Kafka's server.properties, a value. If a setting is given more
// than once, the last value counts. A setting that does not exist fails the test.
func Set(name, value string) Option {
	return func(o *options) { o.set = append(o.set, name+"="+value) }
}

// Start runs a broker until the test ends. The test may close it earlier. To start another broker
// with the same data, set log.dirs to the same directory both times.
func Start(t testing.TB, opts ...Option) *broker.Broker {
	t.Helper()
	o := gather(opts)
	settings := []string{defaultListeners, "log.dirs=" + directory(t)}
	logger := logOnFailure(t)
	static := resolve(t, logger, append(settings, o.set...))
	cfg := o.network.brokerConfig(t, logger, static)
	cfg.Settings = static
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	b, err := broker.Start(ctx, cfg)
	if err != nil {
		t.Fatalf("brokertest: the broker did not start: %v", err)
	}
	logger.Info("started", "broker", b.Ready())
	closeWith(t, b.Close)
	o.network.register(t, b.Control())
	summarizeOnFailure(t, b.Control())
	return b
}

// StartCluster runs n brokers with the node ids 1 to n as one cluster until the test ends. It
// returns when every broker serves clients and knows all others. Options apply to every broker.
//
// The test can stop single brokers with Cluster.Stop and start them again, with their data, with
// Cluster.Restart.
func StartCluster(t testing.TB, n int, opts ...Option) *broker.Cluster {
	t.Helper()
	if n < 1 {
		t.Fatalf("brokertest: StartCluster needs at least 1 broker, not %d", n)
	}
	o := gather(opts)
	for _, set := range o.set {
		switch name, _, _ := strings.Cut(set, "="); name {
		case "node.id", "broker.id", "listeners", "log.dirs", "log.dir", "metadata.log.dir",
			"cluster.join":
			t.Fatalf("brokertest: %s cannot be set for a cluster: StartCluster chooses a "+
				"different value for each broker", name)
		}
	}
	dir := directory(t)
	logger := logOnFailure(t)
	// Only for validation: the cluster resolves the settings of each broker.
	static := resolve(t, logger, append([]string{defaultListeners}, o.set...))
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	c, err := broker.StartCluster(ctx, n, broker.ClusterConfig{
		Config: o.network.brokerConfig(t, logger, static),
		Dir:    dir,
		Set:    o.set,
	})
	if err != nil {
		t.Fatalf("brokertest: the cluster of %d did not start: %v", n, err)
	}
	logger.Info("started", "brokers", c.Addrs())
	closeWith(t, c.Close)
	o.network.register(t, c.Control())
	summarizeOnFailure(t, c.Control())
	return c
}

func gather(opts []Option) *options {
	o := &options{set: []string{"control.enable=true"}}
	if timing := os.Getenv("WEIR_TEST_TIMING"); timing != "" {
		Set("test.timing", timing)(o)
	} else if !inBubble() { // in virtual time, waits cost nothing, but requests do
		Set("test.timing", "quick")(o)
	}
	for _, opt := range opts {
		opt(o)
	}
	given, _ := config.FromSets(o.set) // resolve reports the error
	timing, _ := given.Lookup("test.timing")
	for name, value := range config.ForTests(timing) {
		o.set = slices.Insert(o.set, 0, name+"="+value)
	}
	return o
}

// resolve parses settings. The binary only logs a warning about an unknown setting, as Kafka does.
// Here it fails the test, because a typo would otherwise show in some other way, much later.
func resolve(t testing.TB, logger *slog.Logger, set []string) *config.Static {
	t.Helper()
	fail := func(text string) {
		t.Helper()
		// A test has no flag --set.
		t.Fatalf("brokertest: %s", strings.ReplaceAll(text, " (set by --set)", ""))
	}
	source, err := config.FromSets(set)
	if err != nil {
		fail(err.Error())
	}
	static, warnings, err := config.Resolve(source)
	if err != nil {
		fail(err.Error())
	}
	for _, w := range warnings {
		if w.Key != "" {
			fail(w.Text)
		}
		logger.Warn(w.Text)
	}
	return static
}

// directory makes a directory that is removed with the test. t.TempDir would not do: it takes over
// commas from the name of a subtest, and log.dirs is a list.
func directory(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "brokertest-")
	if err != nil {
		t.Fatalf("brokertest: no directory for data: %v", err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Errorf("brokertest: the data is not removed: %v", err)
		}
	})
	return dir
}

// logOnFailure returns a logger whose lines are shown after the brokers have been closed, if the
// test has failed by then.
func logOnFailure(t testing.TB) *slog.Logger {
	lines := &tail{}
	t.Cleanup(func() {
		if text := lines.String(); t.Failed() && text != "" {
			t.Logf("brokertest: log of the brokers (go test -v shows all lines):\n%s", brief(text))
		}
	})
	return slog.New(slog.NewTextHandler(lines, nil))
}

// closeWith closes a broker or cluster with the test.
func closeWith(t testing.TB, close func() error) {
	t.Cleanup(func() {
		if err := close(); err != nil {
			t.Errorf("brokertest: closing failed: %v", err)
		}
	})
}
