// Package txn implements the transaction coordinator as a pure state machine. It assigns producer
// ids and epochs to transactional ids, stores which partitions a transaction has, decides how it
// ends, and sends the markers for these partitions. It implements coordinator.Machine for one
// partition of __transaction_state.
//
// The package contains no server and no clock. Requests, the time, producer ids and the leaders of
// partitions are arguments, and the results are coordinator.Effects. To write markers, the machine
// sends WriteTxnMarkers requests to the leaders of the partitions. The offsets in a transaction
// belong to the group coordinator. Last stable offsets and the index of aborted transactions belong
// to the partition.
//
// Hard state is the last record of each transactional id, and only Replay changes it. Soft state is
// the state of the markers, the requests that wait for producer ids, and the epoch before the last
// increment. After a load the coordinator sends all markers again, because a partition accepts them
// twice.
//
// The first partition changes a transactional id from Empty, or from a completed transaction, to
// Ongoing. The decided outcome changes it to PrepareCommit or PrepareAbort, and the client gets its
// response. When all markers are written, the state is CompleteCommit or CompleteAbort. Between the
// decision and the last marker, all requests for the id fail with CONCURRENT_TRANSACTIONS. Kafka
// also returns that error until a record is replicated. Here the next operation continues from that
// record, and its reply waits for both.
//
// Config.Version is the level of the feature transaction.version. It decides what the coordinator
// does on its own account. From level 1 on records have version 1. From level 2 on the coordinator
// aborts transactions like an EndTxn of version 5. Clients show with the version of their requests
// how they work: EndTxn 5 and AddPartitionsToTxn 4 are transaction version 2. The coordinator
// accepts them at any level, because a client that has seen level 2 keeps using it after a
// downgrade.
//
// A client uses version 2 if ApiVersions says that level 2 is finalized. That, the implicit
// AddPartitionsToTxn of Produce 12 and TxnOffsetCommit 5, and the verification of partitions belong
// to the broker. It verifies partitions at levels 1 and 2, as Kafka does since 3.6.
//
// Start reading at txn.go, which has the states and their changes, and go on with machine.go. The
// requests of clients are in init.go, add_partitions.go and end.go, and the markers in markers.go.
// losses.go has the rules for logs that have lost records.
package txn
