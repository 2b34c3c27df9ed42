package txn

// Config has the settings for transactions. It does not change after a machine has it: SetConfig
// passes a new one.
type Config struct {
	MaxTimeoutMs      int32 // transaction.max.timeout.ms
	AbortCheckMs      int64 // transaction.abort.timed.out.transaction.cleanup.interval.ms
	ExpirationMs      int64 // transactional.id.expiration.ms
	ExpirationCheckMs int64 // transaction.remove.expired.transaction.cleanup.interval.ms

	// MaxRecordBytes limits the size of a record. It is max.message.bytes of the topic without the
	// overhead of a batch. 0 means no limit.
	MaxRecordBytes int
	// Version is the finalized level of the feature transaction.version.
	Version int16
	// RecoveredProducerID is the first producer id after the last recovery of the cluster. Partitions
	// may have seen higher epochs of the ids below it than the log of the coordinator has.
	RecoveredProducerID int64
}

// Metadata gives the machine access to the metadata of the cluster. It must contain every topic
// that a request has named, unless the topic was deleted. A call of MetadataChanged passes new
// metadata, or reports that the same object contains more.
type Metadata interface {
	// Leader returns the id of the broker that leads a partition, or -1 if there is no leader. If
	// the partition does not exist, ok is false.
	Leader(topic string, partition int32) (node int32, ok bool)
}
