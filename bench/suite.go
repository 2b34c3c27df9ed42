package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"time"
)

// suite is a run of the benchmark.
type suite struct {
	names []string // the brokers, in the order in which they take turns
	runs  int
	scale
	only  *regexp.Regexp // selects the phases
	dir   string         // folder for the brokers' data
	works                // of the current phase
}

// works has the results of a phase by work and broker.
type works map[string]map[string][]result

// scale is the factor for sizes, counts and times. It is 1 for a full run.
type scale float64

func (x scale) bytes(n int64) int64       { return int64(float64(n) * float64(x)) }
func (x scale) count(n int) int           { return max(1, int(float64(n)*float64(x))) }
func (x scale) seconds(n float64) float64 { return max(1, n*float64(x)) }

// phase is a part of the benchmark. Each phase starts its own brokers.
type phase struct {
	name string
	run  func(*suite) error
}

// errSkipped is wrapped by the error of a phase that cannot run with the flags of the command. The
// stored figures of the phase stay.
var errSkipped = errors.New("skipped")

// phases lists all phases in the order in which they run.
var phases = []phase{
	{"throughput", (*suite).throughput},
	{"perftools", (*suite).perfTools},
	{"json", (*suite).compressedJSON},
	{"latency", (*suite).latencies},
	{"manyproducers", (*suite).manyProducers},
	{"manyconsumers", (*suite).manyConsumers},
	{"smallproducers", (*suite).smallProducers},
	{"flush", (*suite).flushed},
	{"backlog", (*suite).readBacklog},
	{"tls", (*suite).encrypted},
	{"start", (*suite).startEmpty},
	{testTimePhase, (*suite).testTime},
	{interfacesPhase, (*suite).interfaces},
	{"partitions", (*suite).manyPartitions},
	{"groups", (*suite).groups},
	{"connections", (*suite).manyConnections},
	{"largegroups", (*suite).largeGroups},
	{"offsets", (*suite).manyOffsets},
	{"written", (*suite).writtenPartitions},
	{"longlog", (*suite).longLog},
	{"transactions", (*suite).transactions},
	{"replication", (*suite).replication},
	{"distant", (*suite).distant},
	{"failover", (*suite).failover},
	{"clusterstart", (*suite).clusterStart},
	{"idlekafka", (*suite).idleBesideKafka},
	{"uploads", (*suite).uploadTiered},
	{"branch", (*suite).wholeBranch},
	{"limitscatchup", (*suite).catchUp},
	{"limitsclients", (*suite).crowded},
	{"limitspaused", (*suite).besidePaused},
	{"limitswaiting", (*suite).besideWaiting},
	{"limitsrecords", (*suite).hugeRecords},
	{"limitscompaction", (*suite).compactKeys},
	{"limitsfiles", (*suite).fewFiles},
	{"limitsproxy", (*suite).crowdedProxy},
}

func (s *suite) run() error {
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return err
	}
	kept := s.scale == 1 && s.runs >= keptRuns && slices.Equal(s.names, []string{"kafka", "weir"})
	var all []outcome
	var failed error
	for _, p := range phases {
		if !s.only.MatchString(p.name) {
			continue
		}
		o, err := s.phase(p)
		if errors.Is(err, errSkipped) {
			fmt.Fprintf(os.Stderr, "bench: %s: %v\n", p.name, err)
			continue
		}
		if err != nil { // the others take an hour, and are worth having
			fmt.Fprintf(os.Stderr, "bench: %s: %v\n", p.name, err)
			failed = errors.Join(failed, fmt.Errorf("%s: %w", p.name, err))
		}
		if !kept {
			all = append(all, o)
			continue
		}
		if err != nil {
			continue
		}
		if err := o.store(resultsFolder); err != nil {
			return err
		}
	}
	if kept {
		return errors.Join(failed, writePage())
	}
	text := formatReport(all, nil)
	if slices.Contains(s.names, earlierWeir) {
		text = formatComparison(all)
	}
	_, err := os.Stdout.Write(text)
	return errors.Join(failed, err)
}

// phase runs one phase.
func (s *suite) phase(p phase) (outcome, error) {
	began := time.Now()
	s.works = works{}
	err := p.run(s)
	return outcome{
		Phase:   p.name,
		Commit:  commit(),
		Kafka:   kafkaVersion,
		Date:    began.Format(time.DateOnly),
		Minutes: time.Since(began).Minutes(),
		Machine: machine(),
		Scale:   float64(s.scale),
		Works:   s.works,
	}, err
}

// addResult stores a result and prints it.
func (w works) addResult(work, broker string, r result) {
	if w[work] == nil {
		w[work] = map[string][]result{}
	}
	w[work][broker] = append(w[work][broker], r)
	fmt.Fprintf(os.Stderr, "%s %-28s %-6s", time.Now().Format("15:04:05"), work, broker)
	for _, name := range sortedNames(r) {
		fmt.Fprintf(os.Stderr, "  %s %s", name, number(r[name]))
	}
	fmt.Fprintln(os.Stderr)
}

// startBroker returns a running broker without data.
func (s *suite) startBroker(name string, set ...string) (*broker, error) {
	b, err := newBroker(name, s.dir, set...)
	if err != nil {
		return nil, err
	}
	if err := b.start(); err != nil {
		return nil, err
	}
	return b, awaitReady(b, "", 0)
}

// discard removes a broker. An error is printed, and does not end the run.
func (s *suite) discard(b interface{ remove() error }) {
	if err := b.remove(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
	}
}

// withWarmBrokers is like withBrokers, but warms up each broker before it calls work.
func (s *suite) withWarmBrokers(work func([]*broker) error) error {
	return s.withBrokers(func(brokers []*broker) error {
		// The JVM compiles frequently used code, so the first runs are slower.
		for _, b := range brokers {
			for range 2 {
				if _, _, err := s.produceAndConsume(b, "warm-up", s.bytes(gib), 1024); err != nil {
					return err
				}
			}
		}
		return work(brokers)
	})
}

// withBrokers starts all brokers and calls work with them. It removes them afterwards.
func (s *suite) withBrokers(work func([]*broker) error, set ...string) error {
	var brokers []*broker
	for _, name := range s.names {
		b, err := s.startBroker(name, set...)
		if err != nil {
			return err
		}
		defer s.discard(b)
		brokers = append(brokers, b)
	}
	return work(brokers)
}

// orderOfRun returns the brokers in the order in which they take their turns in a run. The order
// is reversed from run to run, because each broker's load leaves work for the kernel, such as files
// to write to the disk, which the next broker pays for.
func orderOfRun[B any](brokers []B, run int) []B {
	if run%2 == 0 {
		return brokers
	}
	reversed := slices.Clone(brokers)
	slices.Reverse(reversed)
	return reversed
}

// takeTurns calls turn for one broker after the other: first as a warm-up, which does not count,
// and then s.runs times.
func (s *suite) takeTurns(
	brokers []*broker, work string, turn func(b *broker, run int) (result, error),
) error {
	for run := range s.runs + 1 {
		for _, b := range orderOfRun(brokers, run) {
			r, err := turn(b, run)
			if err != nil {
				return fmt.Errorf("%s: %w", b.name, err)
			}
			if run > 0 {
				s.addResult(work, b.name, r)
			}
		}
	}
	return nil
}

// produceAndConsume writes to a new topic with six partitions, reads the records and deletes the
// topic.
func (s *suite) produceAndConsume(b *broker, topic string, bytes int64, size int) (produced, consumed result, err error) {
	if err := createTopic(b, topic, 6); err != nil {
		return nil, nil, err
	}
	if err := awaitReady(b, topic, 6); err != nil {
		return nil, nil, err
	}
	if produced, err = s.produce(b, topic, bytes, size); err != nil {
		return nil, nil, err
	}
	if consumed, err = s.consume(b, topic, bytes, size); err != nil {
		return nil, nil, err
	}
	return produced, consumed, deleteTopic(b, topic)
}

// throughput measures producing and consuming at full speed.
func (s *suite) throughput() error {
	return s.withWarmBrokers(func(brokers []*broker) error {
		for _, w := range []struct {
			size  int
			bytes int64
			name  string
		}{{1024, 2 * gib, "1 KiB"}, {100, gib / 2, "100 B"}} {
			for run := range s.runs + 1 {
				for _, b := range orderOfRun(brokers, run) {
					produced, consumed, err := s.produceAndConsume(b,
						fmt.Sprintf("load-%d-%d", w.size, run),
						s.bytes(w.bytes), w.size)
					if err != nil {
						return err
					}
					if run == 0 { // a warm-up with this record size
						continue
					}
					s.addResult("produce "+w.name, b.name, produced)
					s.addResult("consume "+w.name, b.name, consumed)
				}
			}
		}
		return nil
	})
}

// encrypted measures producing and consuming at full speed over TLS, after two warm-ups.
func (s *suite) encrypted() error {
	var brokers []*broker
	for _, name := range s.names {
		b, err := s.startSecured(name, "SSL")
		if err != nil {
			return err
		}
		defer s.discard(b)
		brokers = append(brokers, b)
	}
	for run := range s.runs + 2 {
		for _, b := range orderOfRun(brokers, run) {
			produced, consumed, err := s.produceAndConsume(b, fmt.Sprint("encrypted-", run), s.bytes(gib), 1024)
			if err != nil {
				return err
			}
			if run > 1 {
				s.addResult("TLS, produce 1 KiB", b.name, produced)
				s.addResult("TLS, consume 1 KiB", b.name, consumed)
			}
		}
	}
	return nil
}

// latencies measures latency at constant, moderate rates.
func (s *suite) latencies() error {
	return s.withWarmBrokers(func(brokers []*broker) error {
		for _, w := range []struct {
			rate, size, partitions int
			name                   string
		}{{1000, 100, 1, "1,000/s of 100 B"}, {5000, 1024, 6, "5,000/s of 1 KiB"}} {
			for run := range s.runs + 1 {
				for _, b := range orderOfRun(brokers, run) {
					topic := fmt.Sprintf("even-%d-%d", w.rate, run)
					if err := createTopic(b, topic, w.partitions); err != nil {
						return err
					}
					if err := awaitReady(b, topic, w.partitions); err != nil {
						return err
					}
					r, err := s.latency(b, topic, w.rate, w.size, s.seconds(10))
					if err != nil {
						return err
					}
					if err := deleteTopic(b, topic); err != nil {
						return err
					}
					if run > 0 {
						s.addResult(w.name, b.name, r)
					}
				}
			}
		}
		return nil
	})
}
