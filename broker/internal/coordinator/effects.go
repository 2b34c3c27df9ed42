package coordinator

// Token identifies a request that waits for its Reply. The runtime chooses tokens, and never
// chooses zero.
type Token uint64

// Record is one record of the topic. A nil Value is a tombstone.
type Record struct {
	Key, Value []byte
}

// Reply answers the request with the token To. The runtime sends it when the Records of the same
// Effects, and all records before them, are committed. A later operation may answer the request of
// an earlier one.
type Reply struct {
	To       Token
	Response any
}

// TimerKey identifies a timer of a machine, which gives the fields their meaning. It is a plain
// value, so a timer that each heartbeat sets again costs no allocation.
type TimerKey struct {
	Kind       uint8
	Name, Part string // "group", "member"
}

// Timer sets the timer Key to fire At, in milliseconds since the epoch. This replaces an earlier
// setting. Cancel removes the timer. Timers do not survive a load: Machine.Elected sets those that
// the state needs.
type Timer struct {
	Key    TimerKey
	At     int64
	Cancel bool
}

// Send is a request to another broker. The runtime passes the response to Machine.Answered.
type Send struct {
	Key     any   // identifies the request in Machine.Answered
	Node    int32 // broker id
	Request any
	// Expires means that a client waits for the request. If the records of the operation are not
	// committed in time, the request is not sent, and Answered gets an error.
	Expires bool
}

// Producer marks the records of an operation as part of a producer's transaction, for
// TxnOffsetCommit. They are appended as a batch of their own with this producer id and epoch.
// ReplayMarker decides whether they count.
type Producer struct {
	ID    int64
	Epoch int16
	// There is no sequence number, because only the coordinator appends.
	TransactionalID string
}

// Marker ends the transaction of a Producer. The runtime appends a control batch and calls
// ReplayMarker.
type Marker struct {
	Commit           bool
	CoordinatorEpoch int32 // epoch of the transaction coordinator
	// Version of the transaction protocol. The log checks the producer epoch by its rules.
	Version int8
}

// Effects is everything that an operation can cause. The slices and the bytes of the records belong
// to the machine and are valid until its next operation; Replay does not count as one. So an
// operation that runs a hundred thousand times a second needs no allocation.
type Effects struct {
	Records  []Record  // appended first, in one batch, and replayed at once
	Producer *Producer // of all Records; nil if they are not transactional
	Marker   *Marker   // instead of Records; ends the Producer's transaction
	Replies  []Reply
	Timers   []Timer // set without waiting for the Records
	Sends    []Send  // sent at the same time as Replies
	// Report means that the replies only describe the state, for administrators. Like
	// Kafka's, they do not wait until earlier records are committed, which may take as long as
	// brokers are down. Unlike Kafka's, they include those records.
	Report bool
}

// Position is the position of a record that is replayed. Outside a load it is the offset that the
// record will have.
type Position struct {
	Offset        int64
	ProducerID    int64 // -1 if not part of a transaction
	ProducerEpoch int16
	LeaderEpoch   int32 // in which the record was written
}

// Machine is the state machine of one partition. The runtime calls one method at a time. The
// argument now is in milliseconds since the epoch and never decreases.
//
// Hard state must survive a restart. Only Replay and ReplayMarker change it, both after an
// operation and during a load, so it depends on nothing but the log. Soft state, such as waiting
// requests and timers, is changed by the other methods.
type Machine interface {
	// Replay applies one record. If it returns an error, the state is unchanged, and the runtime
	// logs the error and skips the record. The machine must copy what it keeps of the record.
	Replay(at Position, r Record) error
	// ReplayMarker ends a producer's transaction.
	ReplayMarker(at Position, commit bool)
	// Elected is called once after the load, before any operation.
	Elected(now int64) Effects
	// Resigned is called when this broker no longer leads the partition. The runtime sends the
	// returned replies at once, fails all other waiting requests, and does not use the machine
	// again.
	Resigned(now int64) []Reply
	// Expired is called when a timer fires.
	Expired(now int64, k TimerKey) Effects
	// Answered receives the response to a Send, or the reason why there is none.
	Answered(now int64, key any, answer any, err error) Effects
}
