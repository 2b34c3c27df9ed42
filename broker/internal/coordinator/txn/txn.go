package txn

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// state is the field TransactionStatus of a record.
type state int8

const (
	empty state = iota
	ongoing
	prepareCommit
	prepareAbort
	completeCommit
	completeAbort
)

// stateNames has two states that are never written, because clients may filter by them.
var stateNames = [...]string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead",
	"PrepareEpochFence",
}

func (s state) String() string { return stateNames[s] }

// isPreparing reports whether the outcome is decided and markers are being written.
func (s state) isPreparing() bool { return s == prepareCommit || s == prepareAbort }

// partition is a partition of a transaction.
type partition struct {
	topic  string
	number int32
}

func (p partition) compare(q partition) int {
	if c := strings.Compare(p.topic, q.topic); c != 0 {
		return c
	}
	return cmp.Compare(p.number, q.number)
}

// value is the TransactionLogValue of a transactional id. A change replaces it as a whole.
type value struct {
	producerID int64
	previousID int64 // previous producer id, or -1 if not known
	// nextID replaces the producer id after this transaction, which ends with the last epoch. It is
	// -1 if the producer id stays.
	nextID    int64
	updatedAt int64 // time of the last change, in milliseconds
	// startedAt is the start time of the transaction, or -1 if the producer has not begun one.
	startedAt     int64
	partitions    []partition
	timeoutMs     int32
	epoch         int16
	clientVersion int16 // transaction.version that the client uses
	state         state
}

func (v *value) hasPartition(p partition) bool {
	_, ok := slices.BinarySearchFunc(v.partitions, p, partition.compare)
	return ok
}

// epochsExhausted reports whether the producer id has no epoch left for a client. The last epoch is
// reserved for fencing.
func (v *value) epochsExhausted() bool { return v.epoch >= lastEpoch }

const lastEpoch = math.MaxInt16 - 1

// timedOut reports whether the coordinator must abort the transaction. As in Kafka, the
// largest time-out means none.
func (t *txn) timedOut(now int64) bool {
	started := t.startedAt
	if started == t.futureStart {
		started -= t.aheadMs
	}
	return t.state == ongoing && t.timeoutMs != math.MaxInt32 && started+int64(t.timeoutMs) < now
}

// isExpired reports whether the transactional id has not been used for too long.
func (v *value) isExpired(now, after int64) bool {
	return v.state != ongoing && !v.state.isPreparing() && v.updatedAt <= now-after
}

// txn is a transactional id.
type txn struct {
	id string
	value
	writtenIn int32 // the leader epoch of the value's record

	// The fields below are soft state.

	// lastEpoch is the epoch before the last increment, or -1 if not known. A producer that still
	// has it repeats a request.
	lastEpoch int16
	queued    bool // whether it is in Machine.again
	// fenced means that a broker has refused a marker for good, so this coordinator cannot complete
	// the transaction.
	fenced   bool
	round    uint64 // number of the round of markers, new for each transaction
	marks    []mark // in the order of parts
	unmarked int    // number of marks that are not done
	// futureStart is a startedAt that was aheadMs in the future at the election, because the previous
	// coordinator's clock was ahead.
	futureStart, aheadMs int64
}

// mark is the state of the marker for one partition.
type mark struct {
	partition
	request *markersRequest // the request that contains it
	done    bool            // written, or the partition was deleted
	refused bool            // will never be written
}

// maxKeptPartitions is the largest number of partitions for which a transactional id keeps memory
// between transactions.
const maxKeptPartitions = 8

// txnChange is a value to write, with the epoch before it.
type txnChange struct {
	value
	lastEpoch int16
}

// startChange starts a change of t. Like Kafka, each change stores the current producer id as the
// previous one.
func (t *txn) startChange(now int64, to state) txnChange {
	c := txnChange{t.value, t.lastEpoch}
	c.previousID = t.producerID
	c.updatedAt = now
	c.state = to
	return c
}

// changeForNewProducer returns a change of t for a new producer, without a transaction.
func (t *txn) changeForNewProducer(now int64, timeoutMs int32) txnChange {
	c := t.startChange(now, empty)
	c.timeoutMs = timeoutMs
	c.startedAt = -1
	c.partitions = nil
	return c
}

// endV2 returns a change of t that ends its transaction by version 2. The end takes the next epoch,
// so late records cannot become part of the next transaction (KIP-890). The argument next is the
// new producer id if this epoch was the last one, and -1 otherwise.
func (t *txn) endV2(now int64, to state, next int64) txnChange {
	c := t.startChange(now, to)
	c.lastEpoch = t.epoch
	if t.epoch < math.MaxInt16 {
		c.epoch++
	}
	c.nextID = next
	c.clientVersion = 2
	return c
}

// endV1 returns a change of t that ends its transaction by version 1, which keeps the epoch.
func (t *txn) endV1(now int64, to state) txnChange {
	c := t.startChange(now, to)
	c.nextID = -1
	c.clientVersion = 0
	return c
}

// fenceProducer returns a change of t that aborts its transaction by version 1 and fences its
// producer.
func (t *txn) fenceProducer(now int64) txnChange {
	c := t.endV1(now, prepareAbort)
	c.lastEpoch = -1
	if t.epoch < math.MaxInt16 {
		c.epoch++
	}
	return c
}

// completed returns the value of v after all markers are written.
func (v *value) completed(now int64) value {
	c := *v
	c.previousID = v.producerID
	c.updatedAt = now
	c.partitions = nil
	c.state = completeAbort
	if v.state == prepareCommit {
		c.state = completeCommit
	}
	if v.nextID != -1 && v.clientVersion >= 2 {
		c.producerID = v.nextID
		c.epoch = 0
	}
	c.nextID = -1
	return c
}
