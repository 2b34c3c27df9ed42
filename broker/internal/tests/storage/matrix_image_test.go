package storage_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/datadir"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
	"weir/wal/vfs"
)

// fileTree has the files of a directory by their paths, with slashes. The contents are shared.
type fileTree map[string][]byte

func readFileTree(dir string) (fileTree, error) {
	tree, files := fileTree{}, os.DirFS(dir)
	return tree, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			tree[name], err = fs.ReadFile(files, name)
		}
		return err
	})
}

// write creates the files below dir. A file that exists keeps its inode.
func (tree fileTree) write(dir string) error {
	for name, data := range tree {
		name = filepath.Join(dir, filepath.FromSlash(name))
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, data, 0o644)); err != nil {
			return err
		}
	}
	return nil
}

func (tree fileTree) names() []string { return slices.Sorted(maps.Keys(tree)) }

// below returns the file with a name, or the files in the directory with that name.
func (tree fileTree) below(name string) fileTree {
	part := maps.Clone(tree)
	maps.DeleteFunc(part, func(n string, _ []byte) bool { return n != name && !strings.HasPrefix(n, name+"/") })
	return part
}

func (tree fileTree) equal(other fileTree) bool { return maps.EqualFunc(tree, other, bytes.Equal) }

// segments returns the names of the segments of a topic, in order.
func (tree fileTree) segments(topic string) []string {
	return slices.DeleteFunc(tree.names(), func(name string) bool {
		return !strings.HasPrefix(name, topic+"-0.") || path.Base(path.Dir(name)) != "wal"
	})
}

// batchesOf returns the batches of an intact segment, and their positions.
func batchesOf(segment []byte) (batches []record.Batch, positions []int) {
	for at := 0; at < len(segment); {
		size, n := binary.Uvarint(segment[at:])
		at += n
		for end := at + int(size); at < end; {
			b := record.Batch(segment[at:])
			batches, positions = append(batches, b[:b.Size()]), append(positions, at)
			at += b.Size()
		}
	}
	return batches, positions
}

// matrixImage is a stopped cluster, and what its clients were promised.
type matrixImage struct {
	size          int32
	clean, killed [4]fileTree   // by node id
	history       [4][]fileTree // earlier states, the oldest first
	logs          map[string]*promisedLog
	committed     int64 // the offset of matrixGroup
	producer      int64 // of matrixTxnID
	epoch         int16
}

type promisedLog struct {
	start, end int64
	values     map[int64]string // what read_committed returns
	batches    []record.Batch   // from start to end
}

// imageWriter fills a cluster.
type imageWriter struct {
	*matrixCluster
	*matrixImage
}

// prepareImage runs a cluster three times. The first two runs each leave a segment that the next
// start seals, with snapshots. The follower always stops first. So only the leader counts as
// complete, and the follower would truncate its log if the leader returned with a shorter one.
func prepareImage(t *testing.T, size int32) *matrixImage {
	img := &matrixImage{size: size, logs: map[string]*promisedLog{}}
	for _, topic := range matrixTopics {
		img.logs[topic] = &promisedLog{values: map[int64]string{}}
	}
	c := newMatrixCluster(t, size, "replica.high.watermark.checkpoint.interval.ms=10")
	w := imageWriter{c, img}
	w.bootstrap()
	for run, rounds := range []int{4, 4, 1} {
		if run > 0 {
			c.mustStart(c.nodes()...)
		}
		w.awaitReplicas(matrixTopics[:3]...)
		w.initProducer()
		for range rounds {
			w.writeRound()
		}
		if run < 2 {
			w.deleteRecords(int64(2 + 2*run))
			for _, id := range c.nodes() {
				c.must(testbed.NodeOf(c.brokers[id]).TakeSnapshot())
			}
		} else {
			for _, id := range c.nodes() {
				img.history[id] = append(img.history[id], w.copyIdle(id))
			}
			w.deleteRecords(6)
			w.writeRound()
			w.create(lateTopic)
			for range 3 {
				w.write(lateTopic, &record.Builder{}, 100, true)
			}
			w.awaitReplicas(matrixTopics...)
		}
		w.stopAll(run == 2)
	}
	for topic, log := range img.logs {
		for _, name := range img.clean[matrixLeader].segments(topic) {
			batches, _ := batchesOf(img.clean[matrixLeader][name])
			for _, b := range batches {
				if log.end = b.NextOffset(); b.BaseOffset() >= log.start {
					log.batches = append(log.batches, b)
				}
			}
		}
	}
	return img
}

func (w imageWriter) bootstrap() {
	w.mustStart(matrixLeader)
	w.mustStart(w.nodes()[1:]...)
	testwait.Condition(w.t, "all nodes are voters", func() bool {
		q := kmsg.NewPtrDescribeQuorumRequest()
		q.Topics = []kmsg.DescribeQuorumRequestTopic{{
			Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
		}}
		r := send[*kmsg.DescribeQuorumResponse](w.matrixCluster, matrixLeader, 2, q)
		return r.ErrorCode == 0 && len(r.Topics[0].Partitions[0].CurrentVoters) == len(w.nodes())
	})
	for _, topic := range matrixTopics[:3] {
		w.create(topic)
	}
}

func (w imageWriter) create(name string) {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: w.replicas()}},
	}
	if strings.HasPrefix(name, "__") {
		topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: kmsg.StringPtr("compact")}}
	}
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = append(q.Topics, topic)
	w.until("creating "+name, func() int16 {
		code := send[*kmsg.CreateTopicsResponse](w.matrixCluster, matrixLeader, 7, q).Topics[0].ErrorCode
		if protocol.Code(code) == protocol.TopicAlreadyExists { // the first response was lost
			return 0
		}
		return code
	})
	w.awaitReplicas(name)
}

func (w imageWriter) awaitReplicas(topics ...string) {
	for _, topic := range topics {
		w.awaitISR(topic, w.replicas()...)
	}
	w.elect(matrixLeader, topics...)
}

func (w imageWriter) initProducer() {
	q := kmsg.NewPtrInitProducerIDRequest()
	q.TransactionalID, q.TransactionTimeoutMillis = kmsg.StringPtr(matrixTxnID), 600_000
	w.until("InitProducerId", func() int16 {
		r := send[*kmsg.InitProducerIDResponse](w.matrixCluster, matrixLeader, 5, q)
		w.producer, w.epoch = r.ProducerID, r.ProducerEpoch
		return r.ErrorCode
	})
}

// writeRound adds about 18 KiB to the main topic and to the offsets. It has small batches and a
// large one, which are read in different ways.
func (w imageWriter) writeRound() {
	for _, commit := range []bool{false, true} {
		w.write(mainTopic, &record.Builder{}, 2000, true)
		w.write(mainTopic, &record.Builder{HasProducer: true, Transactional: true, ProducerID: w.producer, ProducerEpoch: w.epoch}, 2000, commit)
		w.endTransaction(commit)
	}
	w.write(mainTopic, &record.Builder{}, 9000, true)
	w.write(mainTopic, &record.Builder{}, 1000, true)
	for range 5 {
		w.committed++
		q := kmsg.NewPtrOffsetCommitRequest()
		q.Group, q.Generation = matrixGroup, -1
		q.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: mainTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{
			Offset: w.committed, LeaderEpoch: -1, Metadata: kmsg.StringPtr(strings.Repeat("m", 3600)),
		}}}}
		w.until("OffsetCommit", func() int16 {
			return send[*kmsg.OffsetCommitResponse](w.matrixCluster, matrixLeader, 8, q).Topics[0].Partitions[0].ErrorCode
		})
	}
}

func (w imageWriter) write(topic string, b *record.Builder, size int, isVisible bool) {
	log := w.logs[topic]
	value := fmt.Sprintf("%s %d %s", topic, log.end, strings.Repeat("v", size))
	b.Add(time.Now().UnixMilli(), nil, []byte(value))
	w.until("Produce", func() int16 {
		offset, code := w.produce(matrixLeader, topic, b)
		if code == protocol.None {
			if log.end = offset + 1; isVisible {
				log.values[offset] = value
			}
		}
		return int16(code)
	})
}

func (w imageWriter) endTransaction(commit bool) {
	q := kmsg.NewPtrEndTxnRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Commit = matrixTxnID, w.producer, w.epoch, commit
	w.until("EndTxn", func() int16 {
		r := send[*kmsg.EndTxnResponse](w.matrixCluster, matrixLeader, 5, q)
		if r.ErrorCode == 0 {
			w.producer, w.epoch = r.ProducerID, r.ProducerEpoch
		}
		return r.ErrorCode
	})
	testwait.Condition(w.t, "the transaction is complete", func() bool {
		return strings.HasPrefix(w.describeTransaction(matrixLeader).State, "Complete")
	})
}

func (c *matrixCluster) describeTransaction(id int32) kmsg.DescribeTransactionsResponseTransactionState {
	q := kmsg.NewPtrDescribeTransactionsRequest()
	q.TransactionalIDs = []string{matrixTxnID}
	return send[*kmsg.DescribeTransactionsResponse](c, id, 0, q).TransactionStates[0]
}

func (w imageWriter) deleteRecords(before int64) {
	q := kmsg.NewPtrDeleteRecordsRequest()
	q.TimeoutMillis = int32(testbed.Patience.Milliseconds())
	q.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: mainTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}}}}
	w.until("DeleteRecords", func() int16 {
		return send[*kmsg.DeleteRecordsResponse](w.matrixCluster, matrixLeader, 2, q).Topics[0].Partitions[0].ErrorCode
	})
	w.logs[mainTopic].start = before
}

// stopAll stops the follower and then the other nodes, and keeps their files. A copy of a running
// node is what a kill would have left.
func (w imageWriter) stopAll(isLast bool) {
	rest := w.nodes()
	if len(rest) > 1 {
		if isLast {
			w.killed[matrixFollower] = w.copyIdle(matrixFollower)
		}
		w.must(w.brokers[matrixFollower].Close())
		w.stop(matrixFollower)
		for _, topic := range matrixTopics {
			if isLast || topic != lateTopic {
				w.awaitISR(topic, matrixLeader)
			}
		}
		rest = []int32{matrixLeader, matrixVoter}
	}
	for _, id := range rest {
		if isLast {
			w.killed[id] = w.copyIdle(id)
		}
	}
	w.stop(rest...)
	for _, id := range w.nodes() {
		tree, err := readFileTree(w.dir(id))
		w.must(err)
		if w.clean[id] = tree; !isLast {
			w.history[id] = append(w.history[id], tree)
		}
	}
}

// copyIdle returns the files of a running node once it has finished its background work. In a
// cluster, they include the probe's file.
func (w imageWriter) copyIdle(id int32) (tree fileTree) {
	testbed.ProbeDisks(w.t, w.brokers[id])
	testwait.Condition(w.t, fmt.Sprintf("node %d is idle", id), func() bool {
		previous := tree
		var err error
		tree, err = readFileTree(w.dir(id))
		return err == nil && tree.equal(previous) && w.partition(mainTopic) != nil && w.isCheckpointed(tree)
	})
	if _, isProbed := tree[".weir_probe"]; isProbed != (len(w.nodes()) > 1) {
		w.t.Fatalf("node %d of %d has a probe file: %v", id, len(w.nodes()), isProbed)
	}
	return tree
}

// isCheckpointed reports whether the checkpoint has the sealed segments and the high watermarks.
func (w imageWriter) isCheckpointed(tree fileTree) bool {
	dir := filepath.Join(w.root, "scratch")
	w.must(errors.Join(os.RemoveAll(dir), tree.write(dir)))
	logs, err := wal.OpenDir(dir, wal.Options{FS: vfs.Unsynced})
	w.must(err)
	defer logs.Close()
	for _, topic := range matrixTopics {
		segments := tree.segments(topic)
		if len(segments) == 0 {
			continue
		}
		name, _, _ := strings.Cut(segments[0], "/")
		for _, sealed := range segments[:len(segments)-1] {
			if tree[name+"/"+path.Base(sealed)+".idx"] == nil {
				return false
			}
		}
		log, err := logs.Log(name)
		w.must(err)
		w.must(log.Load())
		batches, _ := batchesOf(tree[segments[len(segments)-1]])
		if hw, _ := log.Hint("hw"); len(w.nodes()) > 1 && hw != batches[len(batches)-1].NextOffset() {
			return false
		}
	}
	return !slices.ContainsFunc(tree.names(), func(name string) bool { return strings.Contains(name, ".tmp") })
}

const runningFile = ".weir_running"

// trustKill renews .weir_running in a copy of a killed node, because the file identifies its place.
// The next start then relies on the logs, as after a real kill. Where the system cannot identify a
// mount, the broker has not written the file.
func (c *matrixCluster) trustKill(id int32, tree fileTree) {
	if tree[runningFile] == nil {
		return
	}
	var running struct{ BrokerEpoch int64 }
	c.must(json.Unmarshal(tree[runningFile], &running))
	dirs, err := datadir.Inspect(datadir.Config{Settings: c.settings(id), FS: vfs.Unsynced, Log: slog.New(slog.DiscardHandler)})
	c.must(err)
	info := []partition.DirInfo{{Path: c.dir(id)}}
	dirs.MarkRunning(info, running.BrokerEpoch)
	if epoch := dirs.StoppedEpoch(info); epoch != running.BrokerEpoch {
		c.t.Fatalf("node %d stopped in epoch %d, want the epoch of the kill, %d", id, epoch, running.BrokerEpoch)
	}
}
