package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/security/acl"
)

// movable is a Replicas that moves logs only to the directory /there.
type movable struct {
	Replicas
	moved map[partition.ID]string
}

// MoveLog implements Replicas.
func (m movable) MoveLog(id partition.ID, path string) protocol.Code {
	if path != "/there" {
		return protocol.LogDirNotFound
	}
	m.moved[id] = path
	return protocol.None
}

func TestAlterReplicaLogDirs(t *testing.T) {
	versions(t, 34, func(t *testing.T, v int16) {
		w := newWorld(t)
		a := w.topic("a", []int32{1}, []int32{1})
		moved := movable{moved: map[partition.ID]string{}}
		w.s.Replicas = moved
		q := kmsg.NewPtrAlterReplicaLogDirsRequest()
		dir := func(path, topic string, partitions ...int32) {
			q.Dirs = append(q.Dirs, kmsg.AlterReplicaLogDirsRequestDir{Dir: path, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: partitions}}})
		}
		dir("/elsewhere", "a", 0, 1)
		dir("/there", "a", 1, 1)
		dir("/there", "b", 7)
		long := strings.Repeat("x", 212)
		dir("/there", long, 99, 100)
		show := func() (s string) {
			for _, x := range call[*kmsg.AlterReplicaLogDirsResponse](w, v, q).Topics {
				s += x.Topic
				for _, p := range x.Partitions {
					s += fmt.Sprint(" ", p.Partition, "=", protocol.Code(p.ErrorCode))
				}
				s += "; "
			}
			return strings.ReplaceAll(s, long, "long")
		}
		if got, want := show(), "a 0=LOG_DIR_NOT_FOUND 1=NONE; b 7=NONE; long 99=NONE 100=INVALID_TOPIC_EXCEPTION; "; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if len(moved.moved) != 3 || moved.moved[partition.ID{Topic: a, Partition: 1}] != "/there" || moved.moved[partition.ID{Partition: 7}] != "/there" {
			t.Errorf("got moves %v, want a-1 and partition 7 of an unknown topic to /there", moved.moved)
		}
		w.auth.deny(acl.Alter, acl.Cluster, acl.ClusterName)
		if got, want := show(), "a 0=CLUSTER_AUTHORIZATION_FAILED 1=CLUSTER_AUTHORIZATION_FAILED; b 7=CLUSTER_AUTHORIZATION_FAILED; long 99=CLUSTER_AUTHORIZATION_FAILED 100=CLUSTER_AUTHORIZATION_FAILED; "; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
