package tools

import (
	"strings"
	"testing"

	compat "weir/compat-tests"
)

// Kafka's own tools of today and kcat work with a broker that looks like an earlier release.
func TestEmulatedReleases(t *testing.T) {
	for _, release := range []string{"2.8", "3.9", "4.0"} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			b := compat.Start(t, "emulate.version="+release)
			tool(t, b, nil, topicCommand, "--create", "--topic", "emulated")
			tool(t, b, strings.NewReader("first\n"), consoleProducer, "--topic", "emulated")
			run(t, strings.NewReader("second\n"), "kcat", "-b", b.Addr, "-P", "-t", "emulated")
			read := tool(t, b, nil, consoleConsumer, "--topic", "emulated", "--group", "readers",
				"--from-beginning", "--max-messages", "2")
			if want := "first\nsecond\n"; read != want {
				t.Errorf("the consumer read %q, want %q", read, want)
			}
			if r := run(t, nil, "kcat", "-b", b.Addr, "-C", "-t", "emulated", "-e", "-q"); r.stdout != read {
				t.Errorf("kcat read %q, want %q", r.stdout, read)
			}
		})
	}
}
