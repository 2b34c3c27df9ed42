package windows

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

// These tests depend on the meaning of Windows' error codes, which differ from Go's constants.

// await repeats a check until it returns nil.
func await(t *testing.T, what string, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(100 * time.Millisecond) // a process in Wine signals nothing
	}
}

func newClient(t *testing.T, seeds string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(seeds, ",")...), kgo.AlwaysRetryEOF(),
		kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func TestFailover(t *testing.T) {
	t.Setenv("WEIR_BIN", newWine(t).buildProgram(t))
	cluster := compat.StartCluster(t, compat.ClusterConfig{Brokers: 3})
	client := newClient(t, cluster.Seeds(), kgo.DefaultProduceTopic("t"))
	admin := kadm.NewClient(client)
	await(t, "create the topic", func() error { _, err := admin.CreateTopic(t.Context(), 1, 3, nil, "t"); return err })
	produce := func(value string) {
		t.Helper()
		if err := client.ProduceSync(compat.WaitContext(t), kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatalf("record %q: %v", value, err)
		}
	}
	produce("before")
	topics, err := admin.ListTopics(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	leader := topics["t"].Partitions[0].Leader
	cluster[leader-1].Kill(t)
	produce("after")
	survivor := cluster[leader%3]
	if records := readAll(t, survivor, "t"); len(records) != 2 {
		t.Errorf("the topic has %d records, want 2", len(records))
	}
	cluster[leader-1].Restart(t)
	await(t, "all replicas are in sync", func() error {
		if topics, err = admin.ListTopics(t.Context(), "t"); err == nil && len(topics["t"].Partitions[0].ISR) < 3 {
			err = errors.New("the topic is under-replicated")
		}
		return err
	})
	// The last broker has no controller. Refused connections show that it is not the one cut off, so
	// it must keep serving its clients.
	cluster[leader-1].Kill(t)
	cluster[(leader+1)%3].Kill(t)
	time.Sleep(15 * time.Second) // nothing must happen, for longer than its metadata may be old
	if log := survivor.Log(); strings.Contains(log, "closing client connections") {
		t.Errorf("the last broker takes itself as cut off:\n%s", log)
	}
}

// A broker waits for free space when another program has filled its disk.
func TestFullDisk(t *testing.T) {
	t.Setenv("WEIR_BIN", newWine(t).buildProgram(t))
	disk := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=200m", "none", disk).CombinedOutput(); err != nil {
		t.Skipf("the test needs to mount a file system: %v: %s", err, out)
	}
	t.Cleanup(func() {
		if err := runCommand(exec.Command("umount", "--lazy", disk)); err != nil {
			t.Error(err)
		}
	})
	b := compat.Start(t, "log.dirs=Z:"+disk+"/data")
	topic := compat.CreateTopic(t, b, 1)
	client := newClient(t, b.Addr, kgo.DefaultProduceTopic(topic), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	produce := func() error {
		return client.ProduceSync(compat.WaitContext(t), kgo.SliceRecord(make([]byte, 100_000))).FirstErr()
	}
	await(t, "the first record", produce)
	if err := os.WriteFile(disk+"/other", make([]byte, 200<<20), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	if err := produce(); !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatalf("on a full disk: got %v, want KAFKA_STORAGE_ERROR", err)
	}
	if err := os.Remove(disk + "/other"); err != nil {
		t.Fatal(err)
	}
	await(t, "a record after space was freed", produce)
	if end := compat.EndOffset(t, b, topic, 0); end != 2 || !b.Running() {
		t.Errorf("the topic ends at %d, want 2 on a running broker", end)
	}
}

func TestDoctorWithoutBroker(t *testing.T) {
	out, err := exec.Command(newWine(t).buildProgram(t), "doctor", compat.FreeAddress(t)).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "Start the broker") || strings.Contains(string(out), "firewalls") {
		t.Errorf("the doctor ended with %v, and printed:\n%s", err, out)
	}
}
