package main

import (
	"time"
)

// settlePause is the pause before memory or open files are measured. Both brokers release garbage,
// buffers and files only a moment after the last response.
const settlePause = 2 * time.Second

// timedStart starts b, and returns the milliseconds until b is ready and returns the end offsets of
// all partitions of the topic.
func timedStart(b *broker, topic string, partitions int) (float64, error) {
	begin := time.Now()
	if err := b.start(); err != nil {
		return 0, err
	}
	err := awaitReady(b, topic, partitions)
	return milliseconds(time.Since(begin)), err
}

// measureRestart measures the memory of a broker, kills and restarts it, and measures the time
// until await returns.
func measureRestart(b *broker, answer string, await func() error) (result, error) {
	time.Sleep(settlePause)
	memory, err := b.rss()
	if err != nil {
		return nil, err
	}
	if err := b.stop(false); err != nil {
		return nil, err
	}
	begin := time.Now()
	if err := b.start(); err != nil {
		return nil, err
	}
	err = await()
	return result{"RSS MiB": memory,
		"first " + answer + " after kill -9 ms": milliseconds(time.Since(begin))}, err
}

// forEachBroker calls turn for one broker after the other, s.runs times.
func (s *suite) forEachBroker(turn func(name string) error) error {
	return s.repeatForEach(s.runs, turn)
}

func (s *suite) repeatForEach(runs int, turn func(name string) error) error {
	for run := range runs {
		for _, name := range orderOfRun(s.names, run) {
			if err := turn(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// startEmpty measures the time from the start of the process with an empty folder to the first
// response, and the memory after that.
func (s *suite) startEmpty() error {
	return s.forEachBroker(func(name string) error {
		b, err := newBroker(name, s.dir)
		if err != nil {
			return err
		}
		defer s.discard(b)
		ms, err := timedStart(b, "", 0)
		if err != nil {
			return err
		}
		time.Sleep(settlePause)
		memory, err := b.rss()
		s.addResult("start, empty", name, result{"ms": ms, "RSS MiB": memory})
		return err
	})
}

// manyPartitions measures the creation of 1,000 partitions and of 9,000 more, and then starts with
// all of them. Kafka has two runs at most, because each takes it up to four minutes.
func (s *suite) manyPartitions() error {
	few := s.count(1000)
	more := s.count(9000)
	kafkaRuns := 2
	return s.forEachBroker(func(name string) error {
		if name == "kafka" {
			kafkaRuns--
			if kafkaRuns < 0 {
				return nil
			}
		}
		b, err := s.startBroker(name)
		if err != nil {
			return err
		}
		defer s.discard(b)
		r := result{}
		for _, topic := range []struct {
			name, figure string
			partitions   int
		}{{"few", "1,000 created ms", few}, {"more", "9,000 more ms", more}} {
			begin := time.Now()
			if err := createTopic(b, topic.name, topic.partitions); err != nil {
				return err
			}
			if err := awaitReady(b, topic.name, topic.partitions); err != nil {
				return err
			}
			r[topic.figure] = milliseconds(time.Since(begin))
		}
		for _, clean := range []bool{true, false} {
			if err := b.stop(clean); err != nil {
				return err
			}
			if r[startFigure(clean)], err = timedStart(b, "more", more); err != nil {
				return err
			}
		}
		s.addResult("10,000 partitions", name, r)
		return nil
	})
}

func startFigure(clean bool) string {
	if clean {
		return "start, clean ms"
	}
	return "start after kill -9 ms"
}
