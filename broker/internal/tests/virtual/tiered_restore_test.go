//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
)

// tieredStory has the tiered topic t, and knows which records it should have.
type tieredStory struct {
	*Cluster
	want []string
}

func runTieredStory(t *testing.T, nodes int, story func(*tieredStory)) {
	set := []string{
		"remote.log.manager.task.interval.ms=2000", "log.retention.check.interval.ms=2000", "remote.restore.take.over=true",
	}
	Run(t, Options{Nodes: nodes, Tiered: true, Set: set}, func(c *Cluster) {
		s := &tieredStory{Cluster: c}
		s.administer("the topic is created", func(ctx context.Context, admin *kadm.Client) error {
			_, err := admin.CreateTopic(ctx, 1, int16(nodes), map[string]*string{
				"remote.storage.enable": new("true"), "local.retention.ms": new("5000"), "segment.ms": new("1000"),
			}, "t")
			return err
		})
		story(s)
		clear(c.written) // expectValues compares them
		c.Check()
	})
}

func (s *tieredStory) administer(what string, do func(context.Context, *kadm.Client) error) {
	admin := kadm.NewClient(s.newClient())
	defer admin.Close()
	s.Await(InSyncWithin, what, func(ctx context.Context) error { return do(ctx, admin) })
}

func (s *tieredStory) write(word string, n int) {
	for i := range n {
		s.want = append(s.want, fmt.Sprint(word, i))
		s.Produce(&kgo.Record{Topic: "t", Value: fmt.Append(nil, word, i)})
	}
}

// upload writes segments of these sizes, and leaves the leader's local log empty.
func (s *tieredStory) upload(word string, sizes ...int) {
	for _, n := range sizes {
		s.write(word, n)
		s.administer("all records are remote", func(ctx context.Context, admin *kadm.Client) error {
			starts, err := admin.ListLocalLogStartOffsets(ctx, "t")
			if start := starts["t"][0]; err == nil && start.Offset != int64(len(s.want)) {
				err = fmt.Errorf("the local log starts at %+v", start)
			}
			return err
		})
	}
}

// snapshot backs up all running nodes at one instant. The result stops them, and puts the backups back.
func (s *tieredStory) snapshot() func() {
	want := slices.Clone(s.want)
	var restores []func()
	for _, id := range s.Nodes() {
		restores = append(restores, s.Backup(id))
	}
	return func() {
		s.Stop(s.Nodes()...)
		for _, restore := range restores {
			restore()
		}
		s.want = slices.Clone(want)
	}
}

func (s *tieredStory) restart() {
	s.Stop(s.Nodes()...)
	s.Start(s.Nodes()...)
	s.AwaitInSync()
}

func (s *tieredStory) restore(o broker.RecoveryOptions) {
	_, err := s.Restore(1, o)
	s.Must(err)
	s.restart()
}

func (s *tieredStory) expectValues(from int) {
	var got []string
	for _, r := range s.Read("t") {
		got = append(got, string(r.Value))
	}
	if !slices.Equal(got, s.want[from:]) {
		s.Fatalf("a consumer gets %v, want %v", got, s.want[from:])
	}
}

func (s *tieredStory) objects(pattern string) (paths []string) {
	s.Must(filepath.WalkDir(filepath.Join(s.dir, "store", "weir"), func(path string, d fs.DirEntry, err error) error {
		if matches, _ := filepath.Match(pattern, filepath.Base(path)); err == nil && matches && !d.IsDir() {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

func TestBucketProvesRestore(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			runTieredStory(t, nodes, func(s *tieredStory) {
				s.upload("first", 5, 5)
				putBack := s.snapshot()
				s.restart()
				s.upload("abandoned", 3, 3, 10)
				for _, word := range []string{"new", "newer"} {
					putBack()
					kept := s.objects("0*")
					s.AllowRecoveryAdvice(true)
					s.Start(s.Nodes()...)
					s.Sleep(time.Minute) // the nodes are restarted several times
					// Once a majority has stopped, the last node finds no controller.
					if stopped := s.AdviseRecovery(); 2*len(stopped) < nodes ||
						slices.ContainsFunc(s.Nodes(), func(id int32) bool { _, err := s.Broker(id); return err == nil }) {
						s.Fatalf("only nodes %v have stopped", stopped)
					}
					s.restore(broker.RecoveryOptions{})
					s.AllowRecoveryAdvice(false)
					s.upload(word, 2, 4, 5)
					s.expectValues(0)
					s.restart()
					s.expectValues(0)
					if now := s.objects("0*"); len(now) != len(kept)+3 || len(s.objects("mark-*")) != nodes {
						s.Errorf("the objects %v became %v", kept, s.objects("*"))
					}
				}
			})
		})
	}
}

func TestDeletionAfterTieredBackup(t *testing.T) {
	for _, hasCommand := range []bool{true, false} {
		t.Run(fmt.Sprint("command=", hasCommand), func(t *testing.T) {
			runTieredStory(t, 1, func(s *tieredStory) {
				s.upload("first", 5)
				s.write("local", 3)
				putBack := s.snapshot()
				s.upload("abandoned", 10, 10)
				s.administer("records are deleted", func(ctx context.Context, admin *kadm.Client) error {
					_, err := admin.DeleteRecords(ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 20}}})
					return err
				})
				s.Sleep(5 * time.Second) // the periodic work deletes their objects
				s.Crash(Kill, 1)         // leaves the metadata unchanged
				if putBack(); hasCommand {
					s.restore(broker.RecoveryOptions{})
				} else {
					s.restart()
				}
				s.upload("new", 4, 20)
				s.restart()
				s.expectValues(5)
			})
		})
	}
}

func TestTieredCopyOfCopy(t *testing.T) {
	runTieredStory(t, 3, func(s *tieredStory) {
		var others []string
		for _, word := range []string{"original", "copy"} {
			s.upload(word, 5, 5)
			s.write("local", 3)
			putBack := s.snapshot()
			s.upload("later", 4, 4)
			putBack()
			others = s.objects("*")
			s.restore(broker.RecoveryOptions{NewCluster: true, SameAddresses: true, Nodes: s.addresses(2, 3)})
			s.expectValues(0)
		}
		for _, id := range s.Nodes() { // every replica is new in the end
			s.Stop(id)
			s.Wipe(id)
			s.Start(id)
			s.AwaitInSync()
		}
		s.upload("last", 6)
		s.expectValues(0)
		s.administer("the topic is deleted", func(ctx context.Context, admin *kadm.Client) error {
			_, err := admin.DeleteTopic(ctx, "t")
			return err
		})
		s.Sleep(10 * time.Second) // for the sweep
		if now := s.objects("*"); !slices.Equal(now, others) {
			s.Errorf("the objects are %v, want %v", now, others)
		}
	})
}

// The second restore returns one node to the records that the first has abandoned, and the third undoes that.
func TestTieredLogFromBeforeEarlierRecovery(t *testing.T) {
	runTieredStory(t, 3, func(s *tieredStory) {
		s.movePartition("t", 0, 1)
		s.upload("first", 2)
		early := s.Backup(1)
		s.upload("second", 3, 2, 1)
		late, want := s.Backup(1), slices.Clone(s.want)
		s.putBack(early)
		s.want = s.want[:2]
		s.restore(broker.RecoveryOptions{})
		s.upload("abandoned", 1, 4)
		s.write("local", 1)
		between, wantBetween := s.Backup(1), slices.Clone(s.want)
		s.putBack(early)
		s.AllowRecoveryAdvice(true)
		s.startApart(2, 3, 1)
		s.AwaitAdvice(1)
		s.putBack(late)
		s.want = want
		s.restore(broker.RecoveryOptions{})
		s.upload("new", 2)
		s.restart()
		s.expectValues(0)
		s.putBack(between)
		s.want = wantBetween
		s.restore(broker.RecoveryOptions{})
		s.expectValues(0)
	})
}

// The abandoned replica is longer, and lists its objects before it truncates.
func TestTieredFollowerForgetsTruncatedObjects(t *testing.T) {
	returnAbandonedReplica(t, false)
}

func TestTieredLogsWithoutLocalRecordsAreCompared(t *testing.T) { returnAbandonedReplica(t, true) }

func returnAbandonedReplica(t *testing.T, isRemote bool) {
	runTieredStory(t, 3, func(s *tieredStory) {
		s.movePartition("t", 0, 1, 2)
		s.upload("first", 1)
		early := []func(){s.Backup(1), s.Backup(2)}
		s.write("abandoned", 3)
		late := s.Backup(2)
		s.upload("", 0)
		if isRemote {
			late = s.Backup(2)
		}
		// Node 3 stops last, so it knows that the others' shutdown is committed, and leads afterwards.
		// Otherwise only the bucket may know, and the restored nodes exit.
		s.Stop(1)
		s.Stop(2)
		s.putBack(early...)
		s.want = s.want[:1]
		s.restart()
		s.upload("new", 1)
		s.putBack(late)
		s.mustRestore(3, broker.RecoveryOptions{})
		s.startApart(3, 2, 1)
		s.expectValues(0)
		s.Check()
	})
}
