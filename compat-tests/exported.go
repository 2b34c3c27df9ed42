package compat

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// StartKafkaOnExport writes the data of a stopped broker with weir export, and starts the given
// version of Apache Kafka on it. Kafka stops when the test ends.
func (b *Broker) StartKafkaOnExport(t testing.TB, version string, settings ...string) *Broker {
	t.Helper()
	dir := t.TempDir()
	b.exportTo(t, filepath.Join(dir, "data"))
	return startKafkaIn(t, dir, version, settings)
}

// exportTo runs weir export on the data of a stopped broker.
func (b *Broker) exportTo(t testing.TB, dir string, flags ...string) {
	t.Helper()
	binary, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(binary, append([]string{"export", dir, "--set", "log.dirs=" + b.DataDir()}, flags...)...)
	cmd.Env = cleanEnv()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("weir export: %v\n%s", err, out)
	}
	t.Logf("weir export:\n%s", out)
}

// DataDir returns the directory in log.dirs.
func (b *Broker) DataDir() string { return filepath.Join(b.dir, "data") }

// StartKafka starts the given version of Apache Kafka for one test, whatever broker is under test.
func StartKafka(t testing.TB, version string, settings ...string) *Broker {
	t.Helper()
	return startKafkaIn(t, t.TempDir(), version, settings)
}

func startKafkaIn(t testing.TB, dir, version string, settings []string) *Broker {
	t.Helper()
	b, err := launchKafka(dir, version, "", settings)
	if err != nil {
		t.Fatal(err)
	}
	b.stopAtEndOf(t)
	return b
}

// StartOnData starts the broker under test on the data of a stopped Apache Kafka.
func (b *Broker) StartOnData(t testing.TB, settings ...string) *Broker {
	t.Helper()
	next, err := launch(b.dir, "", settings)
	if err != nil {
		t.Fatal(err)
	}
	next.stopAtEndOf(t)
	return next
}
