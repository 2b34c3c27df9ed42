package broker

import (
	"context"
	"errors"
	"fmt"
)

// AdoptKafka ends the time in which a broker has the data of Apache Kafka beside its own: it
// removes Kafka's files, after all of their records were copied. The broker must not run. confirm
// gets the directories with these files and their size, and returns false to keep them.
func (c Config) AdoptKafka(confirm func(dirs []string, bytes int64) bool) (err error) {
	c.setDefaults()
	b := newBroker(c)
	defer func() { err = errors.Join(err, b.stop()) }()
	img, err := b.openStored(context.Background())
	if err != nil {
		return err
	}
	if b.kafka == nil {
		return fmt.Errorf("%s has no data of Apache Kafka that a broker has continued: name its directory "+
			"with --set log.dirs=", b.settings.LogDirs()[0])
	}
	logs, err := b.replicas.Stored(img)
	if err != nil {
		return err
	}
	left, err := b.kafka.FindLeftover()
	if err != nil || !confirm(left.Dirs, left.Bytes) {
		return err
	}
	return left.Remove(logs)
}
