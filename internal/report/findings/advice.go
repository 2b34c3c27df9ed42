package findings

// advice is a text in the vocabulary of each library. A missing entry stands for Java's, or for
// kafka-python's in aiokafka, which has the same configs.
type advice [libraries]string

func (a *advice) to(c Client) string {
	if text := a[c.library()]; text != "" {
		return text
	}
	if c.library() == aiokafka && a[kafkaPython] != "" {
		return a[kafkaPython]
	}
	return a[java]
}

const staticMembers = " A static member also stops its heartbeats when it exceeds max.poll.interval.ms."

var (
	pollAdvice = advice{
		java:       "Call poll more often: lower max.poll.records, or raise max.poll.interval.ms.",
		librdkafka: "Call poll more often, or raise max.poll.interval.ms.",
		kafkaJS:    "Return from eachMessage or eachBatch sooner, or raise rebalanceTimeout.",
		sarama: "Return from ConsumeClaim when the session's context is done, or raise " +
			"Consumer.Group.Rebalance.Timeout.",
		franzGo:     "Call AllowRebalance sooner, take fewer records with PollRecords, or raise kgo.RebalanceTimeout.",
		kafkaPython: "Call poll more often: lower max_poll_records, or raise max_poll_interval_ms.",
		aiokafka:    "Call getone or getmany more often: lower max_poll_records, or raise max_poll_interval_ms.",
	}
	sessionAdvice = advice{
		java:        "Find out what pauses the process, or raise session.timeout.ms." + staticMembers,
		kafkaJS:     "Call heartbeat() while eachMessage or eachBatch works, or raise sessionTimeout.",
		sarama:      "Find out what pauses the process, or raise Consumer.Group.Session.Timeout.",
		franzGo:     "Find out what pauses the process, or raise kgo.SessionTimeout.",
		kafkaPython: "Find out what pauses the process, or raise session_timeout_ms.",
		aiokafka:    "Do not block the event loop, which sends the heartbeats, or raise session_timeout_ms.",
	}
	earliestSetting = advice{
		java:        "auto.offset.reset=earliest",
		kafkaJS:     "fromBeginning: true",
		sarama:      "Consumer.Offsets.Initial = sarama.OffsetOldest",
		franzGo:     "kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())",
		kafkaPython: `auto_offset_reset="earliest"`,
	}
	groupSetting = advice{
		java:        "group.id",
		kafkaJS:     "groupId",
		sarama:      "group id in NewConsumerGroup",
		franzGo:     "kgo.ConsumerGroup",
		kafkaPython: "group_id",
	}
	commitSetting = advice{
		java:        "enable.auto.commit",
		kafkaJS:     "autoCommit",
		sarama:      "MarkMessage, Consumer.Offsets.AutoCommit",
		franzGo:     "kgo.DisableAutoCommit",
		kafkaPython: "enable_auto_commit",
	}
	transactionSetting = advice{
		java:        "transaction.timeout.ms",
		kafkaJS:     "transactionTimeout",
		sarama:      "Producer.Transaction.Timeout",
		franzGo:     "kgo.TransactionTimeout",
		kafkaPython: "transaction_timeout_ms",
	}
	refreshSetting = advice{
		java:        "metadata.max.age.ms, or WatchPartitionChanges in kafka-go",
		librdkafka:  "topic.metadata.refresh.interval.ms",
		kafkaJS:     "metadataMaxAge",
		sarama:      "Metadata.RefreshFrequency",
		franzGo:     "kgo.MetadataMaxAge",
		kafkaPython: "metadata_max_age_ms",
	}
	// librdkafka hashes with CRC32 by default, and sarama with FNV-1a. Any other library was configured to.
	murmur2Advice = advice{
		java:        "remove partitioner.class in Java, or set partitioner=murmur2_random in librdkafka",
		librdkafka:  "set partitioner=murmur2_random",
		kafkaJS:     "set createPartitioner: Partitioners.DefaultPartitioner",
		sarama:      "set Producer.Partitioner to one that hashes with murmur2",
		franzGo:     "use kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil))",
		kafkaPython: "remove the partitioner argument",
	}
	producerType = advice{
		java:       "KafkaProducer",
		librdkafka: "producer",
		kafkaJS:    "producer",
		sarama:     "SyncProducer or AsyncProducer",
		franzGo:    "kgo.Client",
		aiokafka:   "AIOKafkaProducer",
	}
)

// CommitAdvice says how a test gets a client's commits sooner. Most libraries commit in the background what they have
// handed to the application, so a shorter interval alone would commit a record while its handler still works.
func CommitAdvice(c Client, groupType string) string {
	const reason = "A shorter commit interval alone would let a test pass while the handler still works, so "
	switch library := c.library(); {
	case c.Software == javaSoftware && groupType == "consumer": // its background thread commits
		return reason + "set enable.auto.commit=false, and call commitSync() after processing"
	case c.Software == javaSoftware || library == franzGo || library == sarama:
		return "The test package's quick client configs shorten that wait"
	case library == librdkafka:
		return reason + "set enable.auto.offset.store=false, store each offset after processing (store_offsets), and then " +
			"lower auto.commit.interval.ms"
	case library == aiokafka:
		return reason + "set enable_auto_commit=False, and call commit() after processing"
	case library == kafkaPython:
		return "If the thread that polls also processes the records, lower auto_commit_interval_ms"
	case library == kafkaJS:
		return "By default, KafkaJS commits as soon as the handler has finished a batch"
	}
	return reason + "commit each offset after processing, and then lower the interval, such as kafka-go's CommitInterval"
}
