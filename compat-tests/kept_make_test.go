package compat

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// keptTime is the time of the first records in the fixture. Each round is a second later.
var keptTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// maker fills a broker for TestKeptData.
type maker struct {
	t    *testing.T
	ctx  context.Context
	addr string
}

// makeKeptData starts a broker, lets clients use its features, and packs its data directory.
func makeKeptData(t *testing.T, commit string) {
	dir := t.TempDir()
	b, err := launch(dir, "", append([]string{"log.cleaner.backoff.ms=100"}, keptSettings...))
	if err != nil {
		t.Fatal(err)
	}
	b.stopAtEndOf(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	m := &maker{t, ctx, b.Addr}
	client := m.client()
	defer client.Close()
	admin := kadm.NewClient(client)

	m.create(admin, "plain", 3, "retention.ms=-1", "max.message.bytes=2000000")
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	for i, codec := range codecs {
		writer := m.client(kgo.ProducerBatchCompression(codec))
		m.produce(writer, "plain", i, 6)
		writer.Close()
	}
	deleted := kadm.Offsets{}
	deleted.AddOffset("plain", 2, 3, -1)
	_, err = admin.DeleteRecords(ctx, deleted)
	m.must(err)
	m.must(errors.Join(second(admin.CreateTopic(ctx, 1, 1, nil, "removed")), second(admin.DeleteTopic(ctx, "removed"))))

	m.compact(admin, client)
	m.commits(admin, client)
	m.transactions(admin)
	m.settings(admin, dir)

	parts := []string{"data"}
	if keptMore(commit) {
		parts = append(parts, m.encrypted(admin, dir, commit), m.recording(dir))
		m.schemas(b)
	}
	b.Stop(t)
	pack(t, keptFile(commit, ".tar.gz"), dir, parts...)
}

// second returns the second of two results.
func second[T any](_ T, err error) error { return err }

func (m *maker) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *maker) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(m.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	m.must(err)
	return client
}

// weir runs a command that must exit with a status, and returns its output.
func (m *maker) weir(status int, args ...string) string {
	m.t.Helper()
	cmd := weirCommand(m.t, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status {
		m.t.Fatalf("weir %q must exit with %d: %v\n%s", args, status, err, out)
	}
	return string(out)
}

func (m *maker) create(admin *kadm.Client, topic string, partitions int32, configs ...string) {
	settings := map[string]*string{}
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		settings[key] = &value
	}
	m.must(second(admin.CreateTopic(m.ctx, partitions, 1, settings, topic)))
}

// produce distributes n records over the partitions of a topic. Three records share each key.
func (m *maker) produce(client *kgo.Client, topic string, round, n int) {
	partitions := map[string]int{"plain": 3, "moved": 1}[topic]
	for i := range n {
		r := &kgo.Record{
			Topic: topic, Partition: int32(i % max(1, partitions)), Timestamp: keptTime.Add(time.Duration(round) * time.Second),
			Key: fmt.Appendf(nil, "key %d", i/3), Value: fmt.Appendf(nil, "value %d of round %d", i, round),
			Headers: []kgo.RecordHeader{{Key: "round", Value: []byte{byte('0' + round)}}},
		}
		m.must(client.ProduceSync(m.ctx, r).FirstErr())
	}
}

// compact writes to a compacted topic, and waits until the log cleaner has compacted it.
func (m *maker) compact(admin *kadm.Client, client *kgo.Client) {
	m.create(admin, "compacted", 1, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=9223372036854775807")
	for round := range 3 { // the timestamps of the records make the log roll its segments
		m.produce(client, "compacted", round, 9)
		tombstone := &kgo.Record{Topic: "compacted", Key: []byte("key 0"), Timestamp: keptTime.Add(time.Duration(round) * time.Second)}
		m.must(client.ProduceSync(m.ctx, tombstone).FirstErr())
	}
	for {
		reader := m.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"compacted": {0: kgo.NewOffset().At(1)}}))
		first := reader.PollFetches(m.ctx).Records()
		reader.Close()
		if len(first) > 0 && first[0].Offset > 9 {
			return
		}
	}
}

// commits commits offsets for a simple consumer (without members), a classic group and a consumer
// group.
func (m *maker) commits(admin *kadm.Client, client *kgo.Client) {
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "plain", Partition: 1, At: 2, LeaderEpoch: 0, Metadata: "by hand"})
	m.must(admin.CommitAllOffsets(m.ctx, "simple", offsets))
	for group, option := range map[string]kgo.GroupOpt{"classic": kgo.Balancers(kgo.CooperativeStickyBalancer()), "consumer": kgo.ServerSideBalancer()} {
		options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics("plain"), kgo.DisableAutoCommit(), option}
		if group == "consumer" {
			options = append(options, kgo.Balancers(kgo.RangeBalancer()))
		}
		member := m.client(options...)
		for read := 0; read < 27; { // of 30 records, 3 are deleted
			fetches := member.PollFetches(m.ctx)
			m.must(fetches.Err())
			read += fetches.NumRecords()
		}
		m.must(member.CommitUncommittedOffsets(m.ctx))
		member.Close()
	}
}

// transactions leaves a committed transaction with offsets, an aborted one and an open one.
func (m *maker) transactions(admin *kadm.Client) {
	m.create(admin, "moved", 1, "retention.ms=-1")
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(m.addr), kgo.TransactionalID("mover"), kgo.ConsumerGroup("movers"), kgo.ConsumeTopics("plain"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	m.must(err)
	for read := 0; read < 27; {
		fetches := session.PollFetches(m.ctx)
		m.must(fetches.Err())
		read += fetches.NumRecords()
	}
	m.must(session.Begin())
	m.produce(session.Client(), "moved", 1, 3)
	committed, err := session.End(m.ctx, kgo.TryCommit)
	if m.must(err); !committed {
		m.t.Fatal("the transaction was not committed")
	}
	session.Close()

	writer := m.client(kgo.TransactionalID("aborter"))
	m.must(writer.BeginTransaction())
	m.produce(writer, "moved", 2, 3)
	m.must(writer.EndTransaction(m.ctx, kgo.TryAbort))
	m.must(writer.BeginTransaction())
	m.produce(writer, "moved", 3, 3)
	m.must(writer.EndTransaction(m.ctx, kgo.TryCommit))
	writer.Close()

	open := m.client(kgo.TransactionalID("forgetful"), kgo.TransactionTimeout(time.Minute))
	m.must(open.BeginTransaction())
	m.produce(open, "moved", 4, 3)
	open.Close()
}

// settings changes metadata other than topics, and returns when the metadata log has a snapshot.
func (m *maker) settings(admin *kadm.Client, dir string) {
	alter := func(entity kadm.ClientQuotaEntity, op kadm.AlterClientQuotaOp) {
		_, err := admin.AlterClientQuotas(m.ctx, []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: []kadm.AlterClientQuotaOp{op}}})
		m.must(err)
	}
	rate := kadm.AlterClientQuotaOp{Key: "consumer_byte_rate", Value: 1e9}
	user, size := "alice", "2000000"
	alter(kadm.ClientQuotaEntity{{Type: "user", Name: &user}}, rate)
	_, err := admin.AlterBrokerConfigs(m.ctx, []kadm.AlterConfig{{Name: "message.max.bytes", Value: &size}})
	m.must(err)

	// The broker writes a snapshot every 4 MiB. Long names reach that soon, and compress well.
	long := strings.Repeat("x", 30000)
	remove := rate
	remove.Remove = true
	for {
		alter(kadm.ClientQuotaEntity{{Type: "client-id", Name: &long}}, rate)
		alter(kadm.ClientQuotaEntity{{Type: "client-id", Name: &long}}, remove)
		if found, _ := filepath.Glob(filepath.Join(dir, "data/__cluster_metadata/snapshots/*-*-*/state.bin")); len(found) > 0 {
			break
		}
	}
	alter(kadm.ClientQuotaEntity{{Type: "client-id"}}, rate) // only in the log after the snapshot
}
