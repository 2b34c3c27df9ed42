package node

import (
	"context"
	"errors"
	"fmt"

	"weir/broker/internal/remote/kafkadata"
)

// KafkaFiles has the fields of broker.KafkaFiles.
type KafkaFiles struct {
	Dirs    []string
	Bytes   int64
	Kept    []string
	Deleted int64
}

// RemoveKafkaData implements broker.Config.RemoveKafkaData. It opens only the storage.
func (c Config) RemoveKafkaData(confirm func(KafkaFiles) bool) (err error) {
	st := newStorage(newRun(c))
	defer func() { err = errors.Join(err, st.closeStored()) }()
	img, err := st.openStored(context.Background(), (*kafkadata.Data).Load, false)
	if err != nil {
		return err
	}
	if st.kafka == nil {
		return fmt.Errorf("%s contains no Apache Kafka data that Weir has taken over: specify the data "+
			"directory with --set log.dirs=", st.settings.LogDirs()[0])
	}
	logs, err := st.replicas.Stored(img)
	if err != nil {
		return err
	}
	left, err := st.kafka.FindLeftover(img, logs)
	if err != nil || !confirm(KafkaFiles{Dirs: left.Dirs, Bytes: left.Bytes, Deleted: left.Deleted, Kept: left.Kept}) {
		return err
	}
	return left.Remove()
}
