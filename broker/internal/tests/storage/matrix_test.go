package storage_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/protocol/record"
)

// matrixExceptions are the cells in which a single node may lose the end of its data without an
// error, because it cannot tell them from a power failure or a restored backup. All other checks
// apply to them. docs/contributing/testing.md lists them too.
var matrixExceptions = []*regexp.Regexp{
	// The tail was not synced.
	regexp.MustCompile(`^single/kill/\w+ segment tail/`),
	// The copy has everything that was synced.
	regexp.MustCompile(`^single/kill/\w+ directory/older copy$`),
	// The synced offsets are reported as damaged, but nothing shows that there were later ones.
	regexp.MustCompile(`^single/kill/t directory/missing$`),
	// A restored backup. The logs of newer topics are set aside.
	regexp.MustCompile(`^single/\w+/metadata directory/older copy$`),
}

// matrixCell is one damage to one node.
type matrixCell struct {
	image          *matrixImage
	role, shutdown string
	node           int32
	trees          [4]fileTree // of all nodes, before the damage
	target         damageTarget
	damage         string
	files          fileTree // replace the target
}

func (cell *matrixCell) name() string {
	return strings.Join([]string{cell.role, cell.shutdown, cell.target.kind, cell.damage}, "/")
}

func (cell *matrixCell) isException() bool {
	return slices.ContainsFunc(matrixExceptions, func(e *regexp.Regexp) bool { return e.MatchString(cell.name()) })
}

func matrixCells(t *testing.T, img *matrixImage, role string, node int32) (cells []*matrixCell) {
	for i, trees := range [][4]fileTree{img.clean, img.killed} {
		base := matrixCell{image: img, role: role, shutdown: []string{"clean", "kill"}[i], node: node, trees: trees}
		for _, target := range damageTargets(t, trees[node]) {
			for _, d := range damages {
				if files, ok := d.apply(target, trees[node], img.history[node]); ok {
					cell := base
					cell.target, cell.damage, cell.files = target, d.name, files
					cells = append(cells, &cell)
				}
			}
		}
	}
	return cells
}

// After any damage to one file of one node, clients get the right data or an error, no healthy
// replica loses a record, and no intact batch is deleted.
func TestCorruptionMatrix(t *testing.T) {
	single, three := prepareImage(t, 1), prepareImage(t, 3)
	roles := [][]*matrixCell{
		matrixCells(t, single, "single", matrixLeader),
		matrixCells(t, three, "leader", matrixLeader),
		matrixCells(t, three, "follower", matrixFollower),
		matrixCells(t, three, "voter", matrixVoter),
	}
	// make test-long runs this test a second time, without the race detector.
	if testing.Short() || testenv.RaceEnabled {
		seed := testseed.Get(t)
		for i, count := range []int{8, 2, 1, 1} {
			roles[i] = sampleCells(roles[i], count, seed)
		}
	}
	cells := slices.Concat(roles...)
	t.Logf("%d cells", len(cells))
	// A cell mostly waits for elections and syncs, so more of them run than -parallel would allow.
	const concurrentCells = 24
	queue := make(chan *matrixCell)
	var workers sync.WaitGroup
	for range concurrentCells {
		workers.Go(func() {
			for cell := range queue {
				t.Run(cell.name(), cell.run)
			}
		})
	}
	for _, cell := range cells {
		queue <- cell
	}
	close(queue)
	workers.Wait()
}

// sampleCells ranks cells by their names, because an image may have a few cells more or less.
func sampleCells(cells []*matrixCell, count int, seed uint64) []*matrixCell {
	rank := func(cell *matrixCell) uint64 {
		return rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(cell.name())))).Uint64()
	}
	slices.SortFunc(cells, func(a, b *matrixCell) int { return cmp.Compare(rank(a), rank(b)) })
	return cells[:count]
}

// cellRun is a cell with its cluster.
type cellRun struct {
	*matrixCell
	*matrixCluster
}

func (cell *matrixCell) run(t *testing.T) {
	r := cellRun{cell, newMatrixCluster(t, cell.image.size)}
	for _, id := range r.nodes() {
		r.must(cell.trees[id].write(r.dir(id)))
		if cell.shutdown == "kill" {
			r.trustKill(id, cell.trees[id])
		}
	}
	if _, inPlace := cell.files[cell.target.name]; !inPlace {
		r.must(os.RemoveAll(filepath.Join(r.dir(cell.node), cell.target.name)))
	}
	r.must(cell.files.write(r.dir(cell.node)))
	intact := r.storedBatches(cell.node)

	errs := r.start(r.nodes()...)
	rejection := errs[cell.node]
	errs[cell.node] = nil
	r.must(errors.Join(errs[:]...))
	if rejection != nil {
		r.checkRejection(rejection)
	} else {
		testbed.ProbeDisks(t, r.brokers[cell.node])
	}
	r.checkClients()
	r.stop(r.nodes()...)

	for _, id := range r.replicas() {
		stored := r.storedBatches(id)
		for topic, log := range cell.image.logs {
			for _, b := range log.batches {
				key := batchKey{topic, b.BaseOffset()}
				if id != cell.node && stored[key] != inLog {
					t.Fatalf("the healthy node %d has lost offset %d of %s", id, key.offset, topic)
				}
				if intact[key] != absent && stored[key] == absent {
					t.Fatalf("node %d has deleted the intact batch at offset %d of %s", id, key.offset, topic)
				}
			}
		}
	}
}

func (r cellRun) checkRejection(err error) {
	r.t.Logf("node %d does not start: %v", r.node, err)
	if r.target.tolerance != mayNotStart && (r.target.tolerance != needsQuorum || r.size > 1) {
		r.t.Fatal("it must start after this damage")
	}
	if text := err.Error(); !strings.Contains(text, r.dir(r.node)) || strings.Contains(text, "\n") ||
		errors.Is(err, context.DeadlineExceeded) {
		r.t.Fatal("the error must be one line with the directory and the reason")
	}
}

type batchKey struct {
	topic  string
	offset int64
}

type batchPlace int

const (
	absent batchPlace = iota
	setAside
	inLog
)

// storedBatches searches the files of a node for the bytes of the promised batches.
func (r cellRun) storedBatches(id int32) map[batchKey]batchPlace {
	tree, err := readFileTree(r.dir(id))
	r.must(err)
	places := map[batchKey]batchPlace{}
	for name, data := range tree {
		target, isKnown := classifyFile(name)
		if target.topic == "" {
			continue
		}
		place := setAside
		if isKnown && !strings.Contains(name, "-stray/") {
			place = inLog
		}
		for _, b := range r.image.logs[target.topic].batches {
			const crcAt = 17 // a search for the zeros at the start of a batch is slow
			if at := bytes.Index(data, b[crcAt:record.HeaderSize]); at >= crcAt && bytes.HasPrefix(data[at-crcAt:], b) {
				key := batchKey{target.topic, b.BaseOffset()}
				places[key] = max(places[key], place)
				data = data[at-crcAt+len(b):]
			}
		}
	}
	return places
}

// checkClients checks what clients get from the leaders that the cluster has elected, and then with
// the damaged node as the leader.
func (r cellRun) checkClients() {
	if r.brokers[matrixLeader] == nil {
		// It has the only complete replicas, so the partitions wait for it.
		return
	}
	if r.node == matrixLeader && r.target.kind == "meta.properties" && !r.damagesOnlyStamp() {
		r.checkChangedID()
		return
	}
	running := slices.DeleteFunc(slices.Clone(r.replicas()), func(id int32) bool { return r.brokers[id] == nil })
	leaders := map[string]int32{}
	for _, topic := range matrixTopics {
		if r.isException() && r.target.topic == "" && topic == lateTopic && testbed.NodeOf(r.brokers[r.node]).Image().Topic(topic) == nil {
			continue
		}
		leaders[topic] = r.awaitISR(topic, running...)
		r.checkTopic(leaders[topic], topic)
	}
	if len(running) > 1 && r.node != matrixVoter {
		r.elect(r.node, matrixTopics...)
		for _, topic := range matrixTopics {
			if leaders[topic] != r.node {
				leaders[topic] = r.node
				r.checkTopic(r.node, topic)
			}
		}
	}
	// An acknowledged record also shows that the follower has compared its log with the leader's.
	for _, topic := range []string{mainTopic, lateTopic} {
		if leader, ok := leaders[topic]; ok {
			r.checkProduce(leader, topic)
		}
	}
}

// damagesOnlyStamp reports whether meta.properties is intact before its last line. The node must then serve everything.
func (r cellRun) damagesOnlyStamp() bool {
	owner, _, _ := bytes.Cut(r.trees[r.node][r.target.name], []byte("weir.origin="))
	return bytes.HasPrefix(r.files[r.target.name], owner)
}

// checkChangedID checks a node that has started with another directory id. Its logs stay offline,
// and it says which id they need.
func (r cellRun) checkChangedID() {
	line := regexp.MustCompile(`directory\.id=[\w-]+`).Find(r.trees[r.node][r.target.name])
	advice := "--set-directory-" + strings.TrimPrefix(string(line), "directory.")
	if !strings.Contains(r.log.String(), advice) {
		r.t.Fatalf("the node does not ask for %s", advice)
	}
	for _, id := range r.replicas() {
		if _, code := r.listOffset(id, mainTopic, -1); code == protocol.None {
			r.t.Fatalf("node %d leads without the complete replica", id)
		}
	}
}

func (r cellRun) checkTopic(id int32, topic string) {
	switch topic {
	case offsetsTopic:
		r.checkGroup(id)
	case txnTopic:
		r.checkTransaction(id)
	default:
		r.checkRecords(id, topic)
	}
}

// mayFail reports whether a node may respond with errors for a topic.
func (r cellRun) mayFail(id int32, topic string) bool {
	return id == r.node && topic == r.target.topic && r.target.tolerance == readErrors
}

// mayLose reports whether the end of a topic may be missing without an error.
func (r cellRun) mayLose(topic string) bool {
	return r.isException() && r.target.topic == topic
}

// settle repeats a request while its error is transient. It returns false after an error that the
// damage explains, and fails the test after any other.
func (r cellRun) settle(id int32, topic, what string, request func() protocol.Code) bool {
	r.t.Helper()
	what = fmt.Sprintf("%s of %s on node %d", what, topic, id)
	var code protocol.Code
	testwait.Condition(r.t, what+" has a result", func() bool {
		// A damaged leader steps back. When it is repaired and in sync, it can lead again.
		if code = request(); isTransient(code) && id == r.node {
			if p := r.partition(topic); p != nil && p.Leader > 0 && p.Leader != id && slices.Contains(p.ISR, id) {
				r.elect(id, topic)
			}
		}
		return !isTransient(code) && (code != protocol.CoordinatorNotAvailable || r.mayFail(id, topic))
	})
	isReport := code == protocol.CorruptMessage || code == protocol.KafkaStorageError || code == protocol.CoordinatorNotAvailable
	if code != protocol.None && !(isReport && r.mayFail(id, topic)) {
		r.t.Fatalf("%s: %v", what, code)
	}
	return code == protocol.None
}

func (r cellRun) checkGroup(id int32) {
	q := kmsg.NewPtrOffsetFetchRequest()
	q.Group = matrixGroup
	q.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: mainTopic, Partitions: []int32{0}}}
	var response *kmsg.OffsetFetchResponse
	if !r.settle(id, offsetsTopic, "OffsetFetch", func() protocol.Code {
		response = send[*kmsg.OffsetFetchResponse](r.matrixCluster, id, 7, q)
		return protocol.Code(response.ErrorCode)
	}) {
		return
	}
	got, want := response.Topics[0].Partitions[0].Offset, r.image.committed
	if got > want || got < want && !r.mayLose(offsetsTopic) {
		r.t.Fatalf("node %d has the committed offset %d, want %d", id, got, want)
	}
}

func (r cellRun) checkTransaction(id int32) {
	var got kmsg.DescribeTransactionsResponseTransactionState
	if !r.settle(id, txnTopic, "DescribeTransactions", func() protocol.Code {
		got = r.describeTransaction(id)
		if protocol.Code(got.ErrorCode) == protocol.TransactionalIDNotFound {
			return protocol.None
		}
		return protocol.Code(got.ErrorCode)
	}) || r.mayLose(txnTopic) {
		return
	}
	if got.State != "CompleteCommit" || got.ProducerID != r.image.producer || got.ProducerEpoch != r.image.epoch {
		r.t.Fatalf("node %d has the transaction %+v, want a commit of producer %d in epoch %d", id, got, r.image.producer, r.image.epoch)
	}
}

// checkRecords reads a topic like a consumer that skips one offset after each error.
func (r cellRun) checkRecords(id int32, topic string) {
	log := r.image.logs[topic]
	var start, end int64
	if r.settle(id, topic, "the start offset", func() (code protocol.Code) {
		start, code = r.listOffset(id, topic, -2)
		return code
	}) && start != log.start {
		r.t.Fatalf("%s starts at offset %d on node %d, want %d", topic, start, id, log.start)
	}
	if !r.settle(id, topic, "the end offset", func() (code protocol.Code) {
		end, code = r.listOffset(id, topic, -1)
		return code
	}) {
		end = log.end
	}
	// A coordinator that has lost the end of its log may write a marker again.
	if end > log.end && !r.mayLose(txnTopic) || end < log.end && !r.mayLose(topic) {
		r.t.Fatalf("%s ends at offset %d on node %d, want %d", topic, end, id, log.end)
	}
	if log.start > 0 && len(r.fetch(id, topic, log.start-1).RecordBatches) > 0 {
		r.t.Fatalf("node %d returns deleted records of %s", id, topic)
	}
	for offset := log.start; offset < end; {
		var p kmsg.FetchResponseTopicPartition
		if r.settle(id, topic, fmt.Sprint("Fetch at offset ", offset), func() protocol.Code {
			p = r.fetch(id, topic, offset)
			return protocol.Code(p.ErrorCode)
		}) {
			offset = r.checkFetched(id, topic, offset, p)
		} else {
			offset++
		}
	}
}

// checkFetched compares a response with the promised records, and returns the next offset to fetch.
func (r cellRun) checkFetched(id int32, topic string, offset int64, p kmsg.FetchResponseTopicPartition) int64 {
	from, aborted := offset, p.AbortedTransactions
	fail := func(format string, args ...any) {
		r.t.Helper()
		r.t.Fatalf("node %d, Fetch of %s from %d, at offset %d: %s", id, topic, from, offset, fmt.Sprintf(format, args...))
	}
	slices.SortFunc(aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	isAborting := map[int64]bool{} // by producer id
	for rest := p.RecordBatches; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err != nil {
			break // the last batch may be incomplete
		}
		if rest = after; !b.CheckCRC() {
			if !r.mayFail(id, topic) {
				fail("wrong CRC")
			}
			return offset + 1
		}
		if b.NextOffset() <= from {
			continue
		}
		if b.BaseOffset() != offset || b.Count() != 1 {
			fail("a batch with %d records at the offsets %d to %d", b.Count(), b.BaseOffset(), b.LastOffset())
		}
		for ; len(aborted) > 0 && aborted[0].FirstOffset <= offset; aborted = aborted[1:] {
			isAborting[aborted[0].ProducerID] = true
		}
		got := ""
		if b.Control() {
			if marker, _, _ := record.ReadMarker(b); marker == int16(kmsg.ControlRecordKeyTypeAbort) {
				delete(isAborting, b.ProducerID())
			}
		} else if !b.Transactional() || !isAborting[b.ProducerID()] {
			r.must(record.Records(b, func(rec *record.Record) bool { got = string(rec.Value); return true }))
		}
		if want := r.image.logs[topic].values[offset]; got != want {
			fail("the consumer gets %.12q, want %.12q", got, want)
		}
		offset++
	}
	if offset == from {
		fail("neither records nor an error")
	}
	return offset
}

// checkProduce checks that no offset is used twice.
func (r cellRun) checkProduce(id int32, topic string) {
	var b record.Builder
	b.Add(time.Now().UnixMilli(), nil, []byte("new"))
	var offset int64
	if r.settle(id, topic, "Produce", func() (code protocol.Code) {
		offset, code = r.produce(id, topic, &b)
		return code
	}) && offset < r.image.logs[topic].end && !r.mayLose(topic) {
		r.t.Fatalf("node %d uses offset %d of %s again", id, offset, topic)
	}
}
