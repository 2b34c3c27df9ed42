package main

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/broker/dircheck"
	"weir/wal"
)

// wantCheck runs weir check, and compares its exit code and its output.
func wantCheck(t *testing.T, args []string, wantCode int, want ...string) string {
	t.Helper()
	code, out, errs := output(nil, append([]string{"check"}, args...)...)
	if code != wantCode {
		t.Fatalf("check %v: exit code %d, want %d:\n%s%s", args, code, wantCode, out, errs)
	}
	for _, text := range want {
		if !strings.Contains(out+errs, text) {
			t.Errorf("check %v: %q is missing in:\n%s%s", args, text, out, errs)
		}
	}
	return out
}

// stoppedBroker returns a copy of the directory of a broker that was stopped cleanly.
func stoppedBroker(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../../broker/internal/tests/cluster/testdata/alone")); err != nil {
		t.Fatal(err)
	}
	return dir
}

// flipBit damages the first file below dir that matches a pattern.
func flipBit(t *testing.T, dir, pattern string, at int) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, pattern))
	data, err := os.ReadFile(names[0])
	if err == nil {
		data[at] ^= 1
		err = os.WriteFile(names[0], data, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestCheckAndGiveUp(t *testing.T) {
	dir := stoppedBroker(t)
	wantCheck(t, []string{dir}, 0, "no damage (logs: 3,")
	flipBit(t, dir, "t-0.*/wal/*", 40)
	wantCheck(t, []string{dir, stoppedBroker(t)}, 1, "topic t, partition 0: offsets 0 to", "no damage")
	var r dircheck.Report
	err := json.Unmarshal([]byte(wantCheck(t, []string{"--json", dir}, 1)), &r)
	if err != nil || len(r.Damaged) != 1 || r.Damaged[0].Topic != "t" {
		t.Errorf("got %+v, %v", r, err)
	}
	wantCheck(t, []string{"--give-up-damaged", "--dry-run", dir}, 1, "Would discard:\n  topic t, partition 0: offsets 0 to")
	wantCheck(t, []string{"--give-up-damaged", "--partition", "", dir}, 1, "--partition has an empty value")
	wantCheck(t, []string{"--give-up-damaged", dir, filepath.Join(dir, "missing")}, 1, "nothing is discarded",
		"only if it is permanently lost")
	wantCheck(t, []string{"--give-up-damaged", dir}, 0, "Discarding:\n  topic t, partition 0: offsets 0 to")
	wantCheck(t, []string{dir}, 0, "no damage", "cut tail")
	originals, _ := filepath.Glob(filepath.Join(dir, "t-0.*", "cut-*", "*.damaged"))
	if _, out, errs := output(nil, "kafka-dump-log", "--files", originals[0]); !strings.Contains(out, "baseOffset") {
		t.Errorf("the original is not printed:\n%s%s", out, errs)
	}
	if code := run([]string{"check", dir}, process{out: fullDisk{}, err: io.Discard}); code != 1 {
		t.Errorf("exit code %d on a full disk", code)
	}
}

func TestCheckFails(t *testing.T) {
	wantCheck(t, []string{t.TempDir()}, 1, "is not a log directory")

	dir := stoppedBroker(t)
	running, err := wal.OpenDir(dir, wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	wantCheck(t, []string{dir}, 1, "stop the broker first")
	if err := running.Close(); err != nil {
		t.Fatal(err)
	}

	flipBit(t, dir, "__cluster_metadata/log/*", 40)
	flipBit(t, dir, "meta.properties", 0)
	unreadable := filepath.Join(dir, "u-0.9sPL85DOQFuDVxpUIvPgRA")
	if err := os.MkdirAll(filepath.Join(unreadable, "wal", "00000000000000000001", "x"), 0o755); err != nil {
		t.Fatal(err)
	}
	wantCheck(t, []string{"--give-up-damaged", dir}, 1, "Damaged metadata", "must have version=1",
		unreadable+": not verified")
}

func TestCheckProgress(t *testing.T) {
	var out strings.Builder
	progress := &checkProgress{out: &out, dir: "data"}
	progress.show(500, 2000)
	if want := "data: verified 500 B of 2.0 kB (25%)\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

func TestCheckPrintsJSONForEachDirectory(t *testing.T) {
	dirs := []string{filepath.Join(t.TempDir(), "missing"), t.TempDir(), stoppedBroker(t)}
	lines := json.NewDecoder(strings.NewReader(wantCheck(t, append([]string{"--json"}, dirs...), 1)))
	for i, dir := range dirs {
		var r dircheck.Report
		if err := lines.Decode(&r); err != nil || r.Directory != dir || r.Intact() != (i == 2) {
			t.Errorf("%s: got %+v, %v", dir, r, err)
		}
	}
}

// The checkpoint still has a log that was moved by hand to another directory.
func TestCheckMovedLog(t *testing.T) {
	from, to := stoppedBroker(t), t.TempDir()
	logs, _ := filepath.Glob(filepath.Join(from, "t-0.*"))
	owner, err := os.ReadFile(filepath.Join(from, "meta.properties"))
	if err = errors.Join(err, os.WriteFile(filepath.Join(to, "meta.properties"), owner, 0o644),
		os.Rename(logs[0], filepath.Join(to, filepath.Base(logs[0])))); err != nil {
		t.Fatal(err)
	}
	wantCheck(t, []string{from}, 1, "the file is missing")
	wantCheck(t, []string{"--give-up-damaged", from, to}, 0, "was moved to "+to)
	if _, err := os.Stat(logs[0]); err == nil {
		t.Error("the log has an empty duplicate")
	}

	wantCheck(t, []string{"--partition", "t-0", to}, 1, "add --give-up-damaged")
}

// Discarding must not hide records that another replica or tiered storage has.
func TestGiveUpKeepsOtherCopies(t *testing.T) {
	root := t.TempDir()
	cluster, err := broker.StartCluster(t.Context(), 2, broker.ClusterConfig{Dir: root, Set: []string{
		"remote.log.storage.system.enable=true", "rsm.config.dir=" + t.TempDir(),
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	c, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.UnknownTopicRetries(1000),
		kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for topic, replicas := range map[string]int16{"single": 1, "tiered": 1, "replicated": 2} {
		configs := map[string]*string{"remote.storage.enable": new(strconv.FormatBool(topic == "tiered"))}
		if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, replicas, configs, topic); err != nil {
			t.Fatal(err)
		}
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 2, nil, "empty"); err != nil {
		t.Fatal(err)
	}
	if err := cluster.Close(); err != nil {
		t.Fatal(err)
	}
	wantCheck(t, []string{"--resync", "empty-0", filepath.Join(root, "1"), filepath.Join(root, "2")}, 1, "nothing to replace")
	wantCheck(t, []string{"--resync", "empty-1", filepath.Join(root, "1")}, 1, "specify TOPIC-PARTITION")
	for _, pattern := range []string{"*/single-0.*", "*/tiered-0.*", "2/replicated-0.*"} {
		logs, _ := filepath.Glob(filepath.Join(root, pattern))
		if err := os.RemoveAll(logs[0]); err != nil {
			t.Fatal(err)
		}
	}
	giveUp := []string{filepath.Join(root, "1"), filepath.Join(root, "2"), "--give-up-damaged"}
	out := wantCheck(t, giveUp, 1, "Discarding:\n  topic single", "has 2 replicas", "tiered storage may have")
	if strings.Count(out, "Discarding") != 1 {
		t.Fatalf("more than one partition was given up:\n%s", out)
	}
	wantCheck(t, append(giveUp, "--partition", "tiered-0"), 1, "Discarding:\n  topic tiered")
	wantCheck(t, []string{"--resync", "replicated-0", "--dry-run", giveUp[0]}, 0, "would be kept as a stray log")
	wantCheck(t, []string{"--resync", "replicated-0", giveUp[0]}, 0, "kept as the stray log replicated-0.")
	wantCheck(t, giveUp[:1], 0, "-stray: stray log")
	if err := os.RemoveAll(filepath.Join(root, "2", "__cluster_metadata")); err != nil {
		t.Fatal(err)
	}
	wantCheck(t, giveUp[1:], 1, "specify metadata.log.dir too")
	wantCheck(t, append(giveUp, "--partition", "replicated-0"), 0, "Discarding:\n  topic replicated")
}
