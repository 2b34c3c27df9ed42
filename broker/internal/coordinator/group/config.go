package group

// Config has the settings of the broker for groups. It does not change after a machine has it:
// SetConfig passes a new one.
type Config struct {
	MinSessionMs            int32 // group.min.session.timeout.ms
	MaxSessionMs            int32 // group.max.session.timeout.ms
	InitialRebalanceDelayMs int32 // group.initial.rebalance.delay.ms
	// SparesRegistry removes that delay for schema registries. A test broker's registry elects its leader only at its first
	// request, whereas one beside Kafka is ready before the test.
	SparesRegistry bool
	MaxSize        int32 // group.max.size

	OffsetMetadataMaxBytes  int32 // offset.metadata.max.bytes
	OffsetsRetentionMs      int64 // offsets.retention.minutes
	OffsetsRetentionCheckMs int64 // offsets.retention.check.interval.ms

	ConsumerMaxSize         int32    // group.consumer.max.size
	ConsumerAssignors       []string // group.consumer.assignors, the first is the default
	ConsumerMigrationPolicy string   // group.consumer.migration.policy, lower case
	ConsumerRegexRefreshMs  int32    // group.consumer.regex.refresh.interval.ms
	ConsumerRegexIsEager    bool     // no pause between two resolutions, for test.timing=quick

	ShareMaxSize   int32    // group.share.max.size
	ShareRetryMs   int32    // group.share.initialize.retry.interval.ms
	ShareAssignors []string // group.share.assignors, which has one element

	StreamsMaxSize int32 // group.streams.max.size
	// StreamsDescriptions says whether the coordinator keeps descriptions of topologies.
	StreamsDescriptions bool

	// History may be nil. All configs of a machine have the same one.
	History History

	// MaxBatchBytes returns the limit of the records that one operation writes. It may be nil.
	MaxBatchBytes func() int

	// Group returns the settings of one group. Its own settings (resource type GROUP) replace those
	// of the broker, within the bounds of the broker.
	Group func(id string) GroupConfig
}

// GroupConfig has the settings that each group can have for itself.
type GroupConfig struct {
	ConsumerSessionMs    int32 // consumer.session.timeout.ms
	ConsumerHeartbeatMs  int32 // consumer.heartbeat.interval.ms
	ConsumerAssignmentMs int32 // consumer.assignment.interval.ms

	ShareSessionMs    int32 // share.session.timeout.ms
	ShareHeartbeatMs  int32 // share.heartbeat.interval.ms
	ShareAssignmentMs int32 // share.assignment.interval.ms

	Streams StreamsConfig
}

// StreamsConfig has the settings of a streams group.
type StreamsConfig struct {
	SessionMs      int32    // streams.session.timeout.ms
	HeartbeatMs    int32    // streams.heartbeat.interval.ms
	AssignmentMs   int32    // streams.assignment.interval.ms
	InitialDelayMs int32    // streams.initial.rebalance.delay.ms
	TaskOffsetMs   int32    // streams.task.offset.interval.ms
	RecoveryLag    int64    // streams.acceptable.recovery.lag
	Standbys       int32    // streams.num.standby.replicas
	RackTags       []string // streams.rack.aware.assignment.tags
}

// RegistryProtocol is the protocol type of the group in which schema registries elect their leader.
const RegistryProtocol = "sr"
