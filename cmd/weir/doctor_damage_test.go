package main

import (
	"log/slog"
	"strings"
	"testing"

	"weir/broker"
	"weir/config"
)

func TestDoctorNamesDamage(t *testing.T) {
	t.Parallel()
	dir := stoppedBroker(t)
	flipBit(t, dir, "t-0.*/wal/*", 40)
	b := startOn(t, dir)
	output(nil, "cluster", "scrub", "--bootstrap-server", b.Addr())
	code, out, errs := output(nil, "doctor", "--timeout", "1m", b.Addr())
	if code != 1 || !strings.Contains(out, "partitions: t-0.") || !strings.Contains(out, "--give-up-damaged") {
		t.Errorf("exit code %d:\n%s%s", code, out, errs)
	}
	if _, out, _ := output(nil, "doctor", "--timeout", "1m", "--topic", "other", b.Addr()); strings.Contains(out, "t-0") {
		t.Errorf("got the damage of another topic:\n%s", out)
	}
}

// startOn starts a broker with the data in a directory.
func startOn(t *testing.T, dir string) *broker.Broker {
	t.Helper()
	source, err := config.FromSets([]string{"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + dir})
	if err != nil {
		t.Fatal(err)
	}
	settings, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	b, err := broker.Start(t.Context(), broker.Config{Settings: settings, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b
}
