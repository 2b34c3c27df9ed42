package compat

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// keptOlder are the commits for which the test has a broker with records in S3, and a branch of it
// that has copied all records. COMMIT-older.tar.gz is their data with the objects of the bucket.
// COMMIT-source.txt and COMMIT-branch.txt are what clients saw. The test wrote all three with the
// binary of that commit:
//
//	WEIR_BIN=path/to/that/weir go test . -run TestKeptOlderRecords -keep COMMIT
var keptOlder = releasedSince("42c609d")

// The broker reads all records that earlier commits wrote to S3. A branch of an earlier commit has
// all its records, also when its source has ended.
func TestKeptOlderRecords(t *testing.T) {
	if os.Getenv(envExternal) != "" || os.Getenv(envKafka) != "" || os.Getenv(envProxy) != "" {
		t.Skip("the data belongs to Weir only")
	}
	for _, commit := range keptOlder {
		if *writeKept == "" || *writeKept == commit {
			t.Run(commit, func(t *testing.T) { checkKeptOlder(t, commit) })
		}
	}
}

func checkKeptOlder(t *testing.T, commit string) {
	if *writeKept != "" {
		makeKeptOlder(t, commit)
	}
	dir := t.TempDir()
	unpack(t, keptFile(commit, "-older.tar.gz"), dir)
	source := startKeptSource(t, dir)
	compareKept(t, describe(t, source.Addr), commit, "-source.txt")

	// At its new address, the source must answer when the branch starts. Without branch.copy, the
	// branch copies nothing from it again.
	branch := startKeptBranch(t, dir, source)
	source.Stop(t)
	compareKept(t, describe(t, branch.Addr), commit, "-branch.txt")
}

func startKeptSource(t *testing.T, dir string) *Broker {
	t.Helper()
	settings := append(startFolderBucket(t, filepath.Join(dir, "bucket")), keptSettings...)
	b, err := launch(filepath.Join(dir, "source"), "", settings)
	if err != nil {
		t.Fatal(err)
	}
	b.stopAtEndOf(t)
	return b
}

func startKeptBranch(t *testing.T, dir string, source *Broker, settings ...string) *Broker {
	t.Helper()
	settings = append(append(settings, "branch="+source.Addr), keptSettings...)
	b, err := launch(filepath.Join(dir, "branch"), "", settings)
	if err != nil {
		t.Fatal(err)
	}
	b.stopAtEndOf(t)
	return b
}

// makeKeptOlder fills a source and its branch, and packs their data.
func makeKeptOlder(t *testing.T, commit string) {
	dir := t.TempDir()
	for _, name := range []string{"source", "branch", "bucket"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	source := startKeptSource(t, dir)
	m := &maker{t, ctx, source.Addr}
	m.tiered()
	branch := startKeptBranch(t, dir, source, "branch.copy=true")
	(&maker{t, ctx, branch.Addr}).branched()
	branch.Stop(t)
	source.Stop(t)
	pack(t, keptFile(commit, "-older.tar.gz"), dir, "source/data", "branch/data", "bucket")
}

// tiered writes a topic, and waits until most of its records are only in S3.
func (m *maker) tiered() {
	client := m.client()
	defer client.Close()
	admin := kadm.NewClient(client)
	m.create(admin, "plain", 3, "retention.ms=-1")
	m.produce(client, "plain", 0, 6)
	// The timestamps of the records make the log roll its segments.
	m.create(admin, "tiered", 1, "remote.storage.enable=true", "retention.ms=-1", "local.retention.ms=1", "segment.ms=100")
	for round, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression()} {
		writer := m.client(kgo.ProducerBatchCompression(codec))
		m.produce(writer, "tiered", round, 3)
		writer.Close()
	}
	writer := m.client(kgo.TransactionalID("writer"))
	for round, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		m.must(writer.BeginTransaction())
		m.produce(writer, "tiered", 2+round, 3)
		m.must(writer.EndTransaction(m.ctx, end))
	}
	writer.Close()
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "tiered", At: 4, LeaderEpoch: 0, Metadata: "by hand"})
	m.must(admin.CommitAllOffsets(m.ctx, "readers", offsets))
	m.await("all sealed segments are only in S3", func() bool {
		local, err := admin.ListLocalLogStartOffsets(m.ctx, "tiered")
		m.must(err)
		first, _ := local.Lookup("tiered", 0)
		// Offset 9 is the marker of the aborted transaction. Newer commits upload more.
		return first.Offset >= 9
	})
}

// branched writes to a branch, and waits until it has copied the records of its source.
func (m *maker) branched() {
	client := m.client()
	defer client.Close()
	m.produce(client, "plain", 4, 3)
	m.produce(client, "tiered", 4, 3)
	admin := kadm.NewClient(client)
	m.await("the branch has copied all records", func() bool {
		topics, err := admin.DescribeTopicConfigs(m.ctx, "plain", "tiered")
		m.must(err)
		for _, topic := range topics {
			values := map[string]string{}
			for _, c := range topic.Configs {
				values[c.Key] = c.MaybeValue()
			}
			if values["branch.records"] == "0" || values["branch.records"] != values["branch.records.here"] {
				return false
			}
		}
		return true
	})
}

// await waits until a condition is met.
func (m *maker) await(what string, met func() bool) {
	m.t.Helper()
	for !met() {
		select {
		case <-time.After(20 * time.Millisecond): // clients can only poll
		case <-m.ctx.Done():
			m.t.Fatalf("still waiting: %s", what)
		}
	}
}

// pack writes some files of a directory to an archive.
func pack(t *testing.T, archive, dir string, names ...string) {
	t.Helper()
	args := append([]string{"--owner=0", "--group=0", "-czf", archive, "-C", dir}, names...)
	if out, err := exec.Command("tar", args...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// unpack extracts an archive to a directory.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	if out, err := exec.Command("tar", "-xzf", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}
