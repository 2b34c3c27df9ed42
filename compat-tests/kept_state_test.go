package compat

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// releasedSince returns the released commits from first on.
func releasedSince(first string) []string {
	return ReleasedCommits[slices.Index(ReleasedCommits, first):]
}

// forKeptStateSince runs a test for each released commit from first on, or only for the commit whose
// data is being written:
//
//	WEIR_BIN=path/to/that/weir go test . -run TestKeptPacks -keep COMMIT
func forKeptStateSince(t *testing.T, first string, write, check func(t *testing.T, commit string)) {
	forKeptState(t, releasedSince(first), write, check)
}

// forKeptState is forKeptStateSince for a state that only some commits can reach.
func forKeptState(t *testing.T, commits []string, write, check func(t *testing.T, commit string)) {
	if os.Getenv(envExternal) != "" || os.Getenv(envKafka) != "" || os.Getenv(envProxy) != "" {
		t.Skip("the data belongs to Weir only")
	}
	for _, commit := range commits {
		if *writeKept == commit {
			t.Run(commit+"/write", func(t *testing.T) { write(t, commit) })
		}
		if *writeKept == "" || *writeKept == commit {
			t.Run(commit, func(t *testing.T) { check(t, commit) })
		}
	}
}

func startKept(t *testing.T, dir string, settings ...string) *Broker {
	t.Helper()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	b, err := launch(dir, "", slices.Concat(settings, keptSettings, []string{"log.retention.ms=-1"}))
	if err != nil {
		t.Fatal(err)
	}
	b.stopAtEndOf(t)
	return b
}

// An earlier commit has started on Kafka's data, and has added records and offsets. The broker
// serves both parts. COMMIT-kafka.tar.gz has only Weir's files; Kafka's are those of a sample.
func TestKeptBesideKafka(t *testing.T) {
	forKeptStateSince(t, "a1cfec2", func(t *testing.T, commit string) {
		dir := unpackKafkaSample(t)
		b := startKept(t, dir)
		m := &maker{t, WaitContext(t), b.Addr}
		client := m.client()
		defer client.Close()
		m.produce(client, "orders-2", 0, 3)
		m.produce(client, "transfers", 1, 3)
		offsets := kadm.Offsets{}
		offsets.Add(kadm.Offset{Topic: "orders-2", At: 7, LeaderEpoch: -1, Metadata: "after Kafka"})
		m.must(kadm.NewClient(client).CommitAllOffsets(m.ctx, "billing", offsets))
		b.Stop(t)
		pack(t, keptFile(commit, "-kafka.tar.gz"), dir, "data/__cluster_metadata-9")
	}, func(t *testing.T, commit string) {
		dir := unpackKafkaSample(t)
		unpack(t, keptFile(commit, "-kafka.tar.gz"), dir)
		b := startKept(t, dir)
		text := compareKept(t, hashRecords(describe(t, b.Addr)), commit, "-kafka.txt")
		b.Stop(t)
		b.Restart(t)
		sameText(t, "the broker after a restart", hashRecords(describe(t, b.Addr)), text)
	})
}

var recordLines = regexp.MustCompile(`(?m)(^    .*\n)+`)

// hashRecords shortens the result of describe: it has one line for the records of each partition.
func hashRecords(text string) string {
	return recordLines.ReplaceAllStringFunc(text, func(lines string) string {
		return fmt.Sprintf("    %d lines with SHA-256 %x\n", strings.Count(lines, "\n"), sha256.Sum256([]byte(lines)))
	})
}

// unpackKafkaSample returns a new directory whose subdirectory data is that of a stopped Kafka.
func unpackKafkaSample(t *testing.T) string {
	t.Helper()
	const sample = "kafka-4.4.0-stopped"
	packed, err := os.ReadFile("../broker/internal/remote/kafkadata/kafkadatatest/testdata/samples.tar.zst")
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zstd.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	dir := t.TempDir()
	cmd := exec.Command("tar", "-xf", "-", "--no-same-owner", "-C", dir, sample)
	cmd.Stdin = archive
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, sample)
}

// A branch of an earlier commit has cached its source's records in a pack. It serves them after the
// source has stopped.
func TestKeptPacks(t *testing.T) {
	start := func(t *testing.T, dir string) (source, branch *Broker) {
		source = startKept(t, filepath.Join(dir, "source"))
		if _, err := os.Stat(filepath.Join(dir, "branch")); err != nil {
			m := &maker{t, WaitContext(t), source.Addr}
			client := m.client()
			defer client.Close()
			m.create(kadm.NewClient(client), "plain", 3, "retention.ms=-1")
			m.produce(client, "plain", 0, 6)
		}
		return source, startKept(t, filepath.Join(dir, "branch"), "branch="+source.Addr)
	}
	forKeptStateSince(t, "a1cfec2", func(t *testing.T, commit string) {
		dir := t.TempDir()
		source, branch := start(t, dir)
		describe(t, branch.Addr) // fills the cache
		branch.Stop(t)
		source.Stop(t)
		pack(t, keptFile(commit, "-packs.tar.gz"), dir, "source/data", "branch/data")
	}, func(t *testing.T, commit string) {
		dir := t.TempDir()
		unpack(t, keptFile(commit, "-packs.tar.gz"), dir)
		if _, err := os.Stat(filepath.Join(dir, "branch", "data", "branch-cache", "pack-0")); err != nil {
			t.Fatal(err)
		}
		source, branch := start(t, dir)
		source.Stop(t)
		compareKept(t, describe(t, branch.Addr), commit, "-packs.txt")
	})
}

// An earlier commit has reset a broker. A topic that is created again gets its old id and a higher leader
// epoch, which clients that stay connected need.
func TestKeptReset(t *testing.T) {
	create := func(t *testing.T, b *Broker) (id string, epoch int32) {
		m := &maker{t, WaitContext(t), b.Addr}
		client := m.client()
		defer client.Close()
		m.place(client, "orders", 1, 1)
		topics, err := kadm.NewClient(client).ListTopics(m.ctx)
		m.must(err)
		return topics["orders"].ID.String(), topics["orders"].Partitions[0].LeaderEpoch
	}
	forKeptStateSince(t, "cb38d5a", func(t *testing.T, commit string) {
		b, url := StartResettable(t)
		id, _ := create(t, b)
		mustSucceed(t, os.WriteFile(filepath.Join(b.dir, "topic-id"), []byte(id), 0o644))
		Reset(t, url)
		b.Stop(t)
		pack(t, keptFile(commit, "-reset.tar.gz"), b.dir, "data", "topic-id")
	}, func(t *testing.T, commit string) {
		dir := t.TempDir()
		unpack(t, keptFile(commit, "-reset.tar.gz"), dir)
		fileHas(t, dir, "data/"+metadataLog, "resets", "orders.removed")
		_, want := onlyFile(t, dir, "topic-id")
		if id, epoch := create(t, startKept(t, dir)); id != string(want) || epoch < 1 {
			t.Errorf("the topic has id %q and leader epoch %d, want %q and an epoch above 0", id, epoch, want)
		}
	})
}

// keptProxyFile has a cluster with a standby. The words in capitals are also in the stored state.
const keptProxyFile = `state: STATE
clusters:
  - name: orders
    listen: LISTEN
    base-port: BASE
    upstream: [FIRST]
    standby:
      upstream: [SECOND]
`

// A proxy of an earlier commit has switched a cluster to its standby. With its state directory, the
// proxy still serves the standby, and the broker's port belongs to that cluster.
func TestKeptProxyState(t *testing.T) {
	files := []string{"ports.yaml", "switched.yaml"}
	forKeptStateSince(t, "a1cfec2", func(t *testing.T, commit string) {
		p := newKeptProxy(t)
		cmd, _ := BeginProxy(t, p.file)
		clusterAt(t, p.words["LISTEN"]) // opens the broker's port
		if out, err := exec.Command(cmd.Path, "proxy", "switch", "orders", "--config", p.file).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		m := &maker{t: t}
		m.must(cmd.Process.Signal(syscall.SIGTERM))
		m.must(cmd.Wait())
		for _, name := range files {
			data, err := os.ReadFile(filepath.Join(p.words["STATE"], name))
			m.must(err)
			text := string(data)
			for _, word := range []string{"LISTEN", "SECOND", "PORT"} {
				text = strings.ReplaceAll(text, p.words[word], word)
			}
			m.must(os.WriteFile(keptFile(commit, "-"+name), []byte(text), 0o644))
		}
	}, func(t *testing.T, commit string) {
		p := newKeptProxy(t)
		for _, name := range files {
			text, err := os.ReadFile(keptFile(commit, "-"+name))
			if err != nil {
				t.Fatal(err)
			}
			p.write(filepath.Join(p.words["STATE"], name), string(text))
		}
		// Without the state, the earlier cluster in the file would get the port.
		p.write(p.file, strings.Replace(keptProxyFile, "clusters:\n", fmt.Sprintf(
			"clusters:\n  - {name: rival, listen: %q, base-port: BASE, upstream: [FIRST]}\n", FreeAddress(t)), 1))
		StartProxy(t, p.file)
		for _, addr := range []string{p.words["LISTEN"], "127.0.0.1:" + p.words["PORT"]} {
			if got, want := clusterAt(t, addr), clusterAt(t, p.words["SECOND"]); got != want {
				t.Errorf("the proxy serves cluster %s at %s, want the standby %s", got, addr, want)
			}
		}
	})
}

// keptProxy is keptProxyFile for two new brokers.
type keptProxy struct {
	t     *testing.T
	file  string
	words map[string]string
}

func newKeptProxy(t *testing.T) *keptProxy {
	dir, err := os.MkdirTemp("", "") // short enough for the path of the proxy's socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	p := &keptProxy{t, filepath.Join(t.TempDir(), "proxy.yaml"), map[string]string{
		"STATE": dir, "FIRST": startKept(t, t.TempDir()).Addr, "SECOND": startKept(t, t.TempDir()).Addr,
	}}
	ports, err := freePorts(2)
	if err != nil {
		t.Fatal(err)
	}
	port, _ := strconv.Atoi(ports[1]) // freePorts returns numbers
	p.words["LISTEN"], p.words["PORT"], p.words["BASE"] = net.JoinHostPort("127.0.0.1", ports[0]), ports[1], strconv.Itoa(port-1)
	p.write(p.file, keptProxyFile)
	return p
}

// write writes a file in which the words are replaced.
func (p *keptProxy) write(path, text string) {
	var pairs []string
	for word, value := range p.words {
		pairs = append(pairs, word, value)
	}
	if err := os.WriteFile(path, []byte(strings.NewReplacer(pairs...).Replace(text)), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// clusterAt returns the id of the cluster at an address.
func clusterAt(t *testing.T, addr string) string {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	metadata, err := kadm.NewClient(client).BrokerMetadata(WaitContext(t))
	if err != nil {
		t.Fatal(err)
	}
	return metadata.Cluster
}
