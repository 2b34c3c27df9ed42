package compat

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// newMemoryCgroup returns the directory of a new cgroup below that of the test.
func newMemoryCgroup(t *testing.T, limit int) string {
	own, _ := os.ReadFile("/proc/self/cgroup")
	parent, file := "", "memory.max"
	if m := regexp.MustCompile(`(?m)^\d+:memory:(.*)`).FindSubmatch(own); m != nil {
		parent, file = "memory/"+string(m[1]), "memory.limit_in_bytes"
	} else if m := regexp.MustCompile(`(?m)^0::(.*)`).FindSubmatch(own); m != nil {
		parent = string(m[1])
	}
	dir, err := os.MkdirTemp(filepath.Join("/sys/fs/cgroup", parent), "weir")
	if err != nil {
		t.Skipf("cannot create a cgroup: %v", err)
	}
	t.Cleanup(func() {
		if err := os.Remove(dir); err != nil {
			t.Error(err)
		}
	})
	if _, err := os.Stat(filepath.Join(dir, file)); err != nil {
		t.Skipf("the cgroup has no memory controller: %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, file), []byte(strconv.Itoa(limit)), 0o644); err != nil {
		t.Skipf("cannot limit a cgroup: %v", err)
	}
	return dir
}

// restartIn kills the broker, and starts it in a cgroup.
func restartIn(t *testing.T, b *Broker, cgroup string) {
	b.Kill(t)
	b.prepared = nil
	cmd, err := b.command()
	if err != nil {
		t.Fatal(err)
	}
	b.prepared = exec.Command("sh", append([]string{"-c", `echo $$ > "$0"/cgroup.procs && exec "$@"`, cgroup}, cmd.Args...)...)
	b.prepared.Env = cmd.Env
	b.Restart(t)
}

// flood writes to a topic at full speed, until the broker has rejected each of several producers.
func flood(t *testing.T, b *Broker, topic string) {
	var running sync.WaitGroup
	value := make([]byte, 100_000)
	for range 8 {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(100))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(WaitContext(t))
		running.Go(func() {
			defer client.Close()
			defer cancel()
			for i := 0; i < 2000 && ctx.Err() == nil; i++ {
				client.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) {
					if err != nil {
						cancel()
					}
				})
			}
		})
	}
	running.Wait()
}

// commitAsNewGroup joins a group, reads records and commits their offsets.
func commitAsNewGroup(t *testing.T, b *Broker, topic string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ConsumerGroup(TopicName(t)), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx := WaitContext(t)
	if err := client.PollFetches(ctx).Err(); err != nil {
		t.Fatalf("consume from a full tmpfs: %v", err)
	}
	if err := client.CommitUncommittedOffsets(ctx); err != nil {
		t.Fatalf("commit on a full tmpfs: %v", err)
	}
}

// The files of a tmpfs count toward the memory limit of the cgroup that has written them, as with
// docker run --memory 128m --tmpfs /data.
func TestTmpfsInMemoryLimit(t *testing.T) {
	long(t)
	const limit = 128 << 20
	cgroup, disk := newMemoryCgroup(t, limit), t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=512m"); err != nil {
		t.Skipf("cannot mount a tmpfs: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(disk, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	fillUp(t, disk+"/of-another-cgroup", 3*limit)
	b := Start(t, "log.dirs="+disk+"/a,"+disk+"/b", "group.initial.rebalance.delay.ms=0")
	if b.IsKafka() {
		t.Skip("Kafka does not fit the limit")
	}
	restartIn(t, b, cgroup)
	f := newFragile(t, b)
	admin := kadm.NewClient(f.client)
	for _, free := range []func(topic string) error{
		func(topic string) error {
			restartIn(t, b, cgroup)
			commitAsNewGroup(t, b, topic)
			_, err := admin.DeleteTopic(WaitContext(t), topic)
			return err
		},
		func(topic string) error {
			ends, err := admin.ListEndOffsets(WaitContext(t), topic)
			if err == nil {
				_, err = admin.DeleteRecords(WaitContext(t), ends.Offsets())
			}
			return err
		},
	} {
		topic := CreateTopic(t, b, 4)
		flood(t, b, topic)
		f.untilFull()
		if !b.Running() || !strings.Contains(b.Log(), `level=WARN msg="log directory is full: it is on a tmpfs`) {
			t.Fatal("the broker is not running, or has not warned")
		}
		records := int64(0)
		for p := range int32(4) {
			records += EndOffset(t, b, topic, p)
		}
		if records < 400 {
			t.Errorf("the tmpfs was full after %d records of 100 KB", records)
		}
		commitAsNewGroup(t, b, topic)
		if err := free(topic); err != nil {
			t.Fatalf("free space: %v", err)
		}
		for range 20 { // more than the space that was left
			f.untilServed()
		}
		f.check()
	}
}
