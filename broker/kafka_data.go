package broker

import (
	"weir/broker/internal/node"
)

// KafkaFiles describes what RemoveKafkaData removes, and what it leaves.
type KafkaFiles struct {
	Dirs  []string // the directories with files to remove
	Bytes int64    // what these files take on the disk
	Kept  []string // a line for everything that stays: its path, and why
	// Deleted counts the records in the files to remove that retention or clients have deleted in
	// Weir. It counts offsets.
	Deleted int64
}

// RemoveKafkaData removes the files of Apache Kafka whose content the broker has copied. It returns
// an error while clients still read records from them. The broker must not run. confirm returns
// false to keep all files.
func (c Config) RemoveKafkaData(confirm func(KafkaFiles) bool) error {
	return nodeConfig(c).RemoveKafkaData(func(f node.KafkaFiles) bool { return confirm(KafkaFiles(f)) })
}
