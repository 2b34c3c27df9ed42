package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// An earlier commit has restored a broker with tiered storage from a backup. The archive has the
// bucket, and these states of the broker:
//
//	abandoned  ran after the backup, and uploaded records
//	rejected   the backup, after a start that found newer metadata in the bucket
//	source     the backup, after the recovery and further records
//	copy       the backup, recovered as a new cluster
//
// The broker serves the recovered history only, and still detects the other states.
func TestKeptHistories(t *testing.T) {
	forKeptStateSince(t, "0ec3bf5", makeKeptHistories, func(t *testing.T, commit string) {
		dir := t.TempDir()
		unpack(t, keptFile(commit, "-histories.tar.gz"), dir)
		m := &maker{t: t, ctx: WaitContext(t)}
		if slices.Contains(releasedSince("cb38d5a"), commit) {
			fileHas(t, dir, "copy/data/__cluster_metadata/snapshots/*/state.bin", "weir.recovery.version", "unsettled")
		}
		bucket := append(startFolderBucket(t, filepath.Join(dir, "bucket")), keptSettings...)
		empty := append(startFolderBucket(t, t.TempDir()), keptSettings...)

		// The saved evidence suffices, and so do the marks in the bucket.
		rejected := &Broker{Addr: "127.0.0.1:0", dir: filepath.Join(dir, "rejected"), settings: empty}
		m.failsToStart(rejected, newerBucket)
		m.must(os.Remove(filepath.Join(rejected.DataDir(), "__cluster_metadata", "rollback")))
		rejected.settings = bucket
		m.failsToStart(rejected, newerBucket)

		// The recovered metadata has higher terms and offsets, so only its history refutes the logs' mark.
		mixed := &Broker{Addr: "127.0.0.1:0", dir: filepath.Join(dir, "abandoned"), settings: empty}
		metadata := filepath.Join(mixed.DataDir(), "__cluster_metadata")
		m.must(os.RemoveAll(metadata))
		m.must(os.CopyFS(metadata, os.DirFS(filepath.Join(dir, "source", "data", "__cluster_metadata"))))
		m.failsToStart(mixed, "this node's logs were written with metadata that the cluster does not have")

		source := startKept(t, filepath.Join(dir, "source"), bucket...)
		copied := startKept(t, filepath.Join(dir, "copy"), append(bucket, "branch.follow="+source.Addr)...)
		m.await("the copy reports its pause", func() bool { return strings.Contains(copied.Log(), "mirroring is paused") })
		compareKept(t, describe(t, source.Addr)+describe(t, copied.Addr), commit, "-histories.txt")

		// A leader that missed the fence would write another before it uploads.
		m.addr = source.Addr
		m.upload(6, 3)
		onlyFile(t, dir, "bucket/weir/"+clusterAt(t, m.addr)+"/*/0/recovery-*")

		// The abandoned history may have used further epochs of a producer id from before the recovery.
		writer := m.client(kgo.TransactionalID("writer"))
		defer writer.Close()
		id, epoch, err := writer.ProducerID(m.ctx)
		if m.must(err); epoch != 0 {
			t.Errorf("the transactional id continues with producer id %d and epoch %d, want a new id", id, epoch)
		}
	})
}

// newerBucket is the evidence of a mark. Objects from an unknown leader epoch have another text.
const newerBucket = "tiered storage was written with newer metadata"

func makeKeptHistories(t *testing.T, commit string) {
	dir := t.TempDir()
	m := &maker{t: t, ctx: WaitContext(t)}
	m.must(os.Mkdir(filepath.Join(dir, "bucket"), 0o755))
	b := startKept(t, filepath.Join(dir, "source"), startFolderBucket(t, filepath.Join(dir, "bucket"))...)
	m.addr = b.Addr
	clone := func(from, to string) {
		m.must(os.CopyFS(filepath.Join(dir, to, "data"), os.DirFS(filepath.Join(dir, from, "data"))))
	}
	m.tiered()
	m.commit("ahead", "tiered", 16) // since cb38d5a, a recovery stores the log's end, 14, which limits this offset
	b.Stop(t)
	clone("source", "copy")
	b.Restart(t)
	m.upload(4, 6)
	b.Stop(t)

	m.must(os.Rename(b.dir, filepath.Join(dir, "abandoned")))
	clone("copy", "source")
	m.failsToStart(b, newerBucket)
	clone("source", "rejected")
	m.must(m.recovery(b, "--restore", "--yes").Run())
	b.Restart(t)
	m.upload(5, 3) // fewer records, so that the abandoned objects end beyond the log
	b.Stop(t)

	copied := &Broker{Addr: FreeAddress(t), dir: filepath.Join(dir, "copy"), settings: b.settings}
	m.must(m.recovery(copied, "--new-cluster", "--yes").Run())
	pack(t, keptFile(commit, "-histories.tar.gz"), dir, "abandoned/data", "rejected/data", "source/data", "copy/data", "bucket")
}

// upload produces n records to the topic "tiered", and waits until all its records are only in S3.
func (m *maker) upload(round, n int) {
	client := m.client()
	defer client.Close()
	m.produce(client, "tiered", round, n)
	admin := kadm.NewClient(client)
	ends, err := admin.ListEndOffsets(m.ctx, "tiered")
	m.must(err)
	m.await("all records are only in S3", func() bool {
		starts, err := admin.ListLocalLogStartOffsets(m.ctx, "tiered")
		m.must(err)
		return starts["tiered"][0].Offset == ends["tiered"][0].Offset
	})
}

// An earlier commit has recovered a cluster without node 3, and no node has started since. The
// survivors continue with the longest logs and keep node 3 out. Broker 2 also has the records that it
// truncated after an unclean election, of a replica that has moved away. They still expire.
func TestKeptRecovery(t *testing.T) {
	forKeptStateSince(t, "0ec3bf5", makeKeptRecovery, func(t *testing.T, commit string) {
		dir := t.TempDir()
		c := newKeptCluster(t, dir, keptFile(commit, "-recovery.tar.gz"), "log.cut.tail.retention.ms=1", "replica.high.watermark.checkpoint.interval.ms=100")
		m := &maker{t, WaitContext(t), c[0].Addr}
		tail, _ := onlyFile(t, dir, detachedTail)
		if out := m.weir(0, "kafka-dump-log", "--print-data-log", "--files", tail); strings.Count(out, "of round 1") != 3 {
			t.Errorf("the cut tail must have the 3 truncated records:\n%s", out)
		}

		m.must(c[:2].run())
		m.awaitInSync("longest", 1, 2)
		m.awaitInSync("truncated", 1)
		_, text, _ := strings.Cut(describe(t, m.addr), "\n") // the first line names either broker
		compareKept(t, text, commit, "-recovery.txt")
		m.failsToStart(c[2], "the cluster was recovered without this node")
		m.await("the cut tail has expired", func() bool { return !hasFile(dir, detachedTail) })
	})
}

const detachedTail = "2/data/truncated-0.*-cut/*"

func makeKeptRecovery(t *testing.T, commit string) {
	dir := t.TempDir()
	c := newKeptCluster(t, dir, "", "unclean.leader.election.enable=true")
	m := &maker{t, WaitContext(t), c[2].Addr}
	m.must(c.run())
	client := m.client()
	defer client.Close()
	for _, topic := range []string{"longest", "truncated"} {
		m.place(client, topic, 1, 1, 2)
		m.replicate(topic, 0, 1, 2)
	}
	c[0].Stop(t)
	m.replicate("truncated", 1, 2)
	c[1].Stop(t)
	c[0].Restart(t)
	m.replicate("truncated", 2, 1)
	c[1].Restart(t)
	m.awaitInSync("truncated", 1, 2)
	move := kadm.AlterPartitionAssignmentsReq{}
	move.Assign("truncated", 0, []int32{1})
	m.must(second(kadm.NewClient(client).AlterPartitionAssignments(m.ctx, move)))
	m.await("broker 2 has detached its cut tail", func() bool { return hasFile(dir, detachedTail) })

	m.awaitInSync("longest", 1, 2)
	c[0].Stop(t)
	m.replicate("longest", 1, 2)
	c[1].Stop(t)
	c[2].Stop(t)
	standby := m.recovery(c[1], "--standby")
	m.must(standby.Start())
	m.must(m.recovery(c[0], "--restore", "--without", "3", "--yes").Run())
	m.must(standby.Wait())
	pack(t, keptFile(commit, "-recovery.tar.gz"), dir, "1/data", "2/data", "3/data")
}

// replicate produces three records once exactly these replicas are in sync.
func (m *maker) replicate(topic string, round int, inSync ...int32) {
	m.awaitInSync(topic, inSync...)
	client := m.client()
	defer client.Close()
	m.produce(client, topic, round, 3)
}

// commit commits an offset for the first partition of a topic.
func (m *maker) commit(group, topic string, offset int64) {
	client := m.client()
	defer client.Close()
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, offset, -1)
	m.must(kadm.NewClient(client).CommitAllOffsets(m.ctx, group, offsets))
}

// recovery returns weir cluster recover with the configuration of a stopped broker.
func (m *maker) recovery(b *Broker, flags ...string) *exec.Cmd {
	broker, err := b.command()
	m.must(err)
	cmd := exec.CommandContext(m.ctx, broker.Path, slices.Concat([]string{"cluster", "recover"}, flags, broker.Args[2:])...)
	cmd.Env, cmd.Stderr = broker.Env, m.t.Output()
	return cmd
}

// failsToStart checks that a broker exits for a reason. It may be ready before it has found that.
func (m *maker) failsToStart(b *Broker, reason string) {
	m.t.Helper()
	earlier := len(b.Log())
	defer b.kill()
	if b.run() == nil {
		m.await("the broker exits because "+reason, func() bool { return !b.Running() })
	}
	if log := b.Log()[earlier:]; !strings.Contains(log, reason) {
		m.t.Fatalf("the broker must exit because %s:\n%s", reason, log)
	}
}

// awaitInSync waits until the first partition of a topic has a leader, and exactly these replicas in sync.
func (m *maker) awaitInSync(topic string, replicas ...int32) {
	m.t.Helper()
	m.await("the ISR of "+topic, func() bool {
		client := m.client() // without cached metadata
		defer client.Close()
		topics, err := kadm.NewClient(client).ListTopics(m.ctx, topic)
		p := topics[topic].Partitions[0]
		return err == nil && p.Leader > 0 && slices.Equal(slices.Sorted(slices.Values(p.ISR)), replicas)
	})
}

func hasFile(dir, pattern string) bool {
	paths, _ := filepath.Glob(filepath.Join(dir, pattern)) // the patterns are valid
	return len(paths) > 0
}

const metadataLog = "__cluster_metadata/log/*"

// fileHas checks that the result of onlyFile matches regular expressions. It must precede the first start on
// that data, which could write the same records.
func fileHas(t *testing.T, dir, pattern string, expressions ...string) {
	t.Helper()
	path, data := onlyFile(t, dir, pattern)
	for _, expression := range expressions {
		if !regexp.MustCompile("(?s)" + expression).Match(data) {
			t.Errorf("%s has nothing that matches %q", path, expression)
		}
	}
}
