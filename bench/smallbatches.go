package main

import (
	"errors"
	"time"
)

const flushWork = "flush.messages=1, 200 partitions"

var smallBatchFigures = []figure{
	{work: flushWork, name: "records/s", quantile: 0.5, higherIsBetter: true},
}

// flushed measures four producers whose requests have one record for each partition, with an fsync
// before each acknowledgement.
func (s *suite) flushed() error {
	const topic, partitions = "flushed", 200
	frame := formatProduce(topic, partitions, formatBatch(time.Now(), 300, ""))
	return s.withBrokers(func(brokers []*broker) error {
		for _, b := range brokers {
			if err := createTopic(b, topic, partitions, "flush.messages=1"); err != nil {
				return err
			}
			if err := awaitReady(b, topic, partitions); err != nil {
				return err
			}
		}
		return s.takeTurns(brokers, flushWork, func(b *broker, _ int) (result, error) {
			more := s.during(5)
			return measureClients(b, 4, len(frame)/partitions, func(c *cheapClient) (err error) {
				for err == nil && more() {
					err = c.produce(frame)
				}
				return err
			})
		})
	})
}

// measureClients returns the throughput of n clients, which transfer size bytes for each record.
func measureClients(b *broker, n, size int, run func(*cheapClient) error) (result, error) {
	m, err := beginMeasurement(b)
	if err != nil {
		return nil, err
	}
	var t tally
	if t.runClients(b, n, run); t.errors.Load() > 0 {
		return nil, errors.New("clients failed, see above")
	}
	return m.throughput(t.bytes.Load()/int64(size), size)
}
