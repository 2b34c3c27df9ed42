package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	catchUpWork    = "20 consumers catch up"
	crowdWork      = "400 clients in 128 MiB"
	crowdTLSWork   = "400 TLS clients in 128 MiB"
	pausedWork     = "beside 20 paused consumers"
	hugeWork       = "six 50 MB records in 256 MiB"
	compactionWork = "5 million keys in 128 MiB"
	filesWork      = "1,024 descriptors"

	leastProgress = "least MB of a client"
)

var limitFigures = slices.Concat(
	figuresWithin(catchUpWork, 100), figuresWithin(crowdWork, 128), figuresWithin(crowdTLSWork, 128),
	figuresWithin(pausedWork, 0),
	[]figure{{work: pausedWork, name: "MB/s", divisor: "MB/s alone", ratio: 0.9, higherIsBetter: true,
		quantile: 0.5, weirOnly: true}},
	figuresWithin(hugeWork, 256), figuresWithin(compactionWork, 128), figuresWithin(filesWork, 0),
	figuresWithin(proxyWork("proxy"), 128), figuresWithin(proxyWork("--single"), 128),
	figuresWithin(proxyWork("encrypt"), 128), waitingFigures)

func figuresWithin(work string, mib float64) []figure {
	all := []figure{
		{name: peakRSS, limit: mib, quantile: 1},
		{name: oomKills, limit: 1, quantile: 1},
		{name: exits, limit: 1, quantile: 1},
		{name: errorCount, limit: 1, quantile: 1},
		{name: "CPU s/GiB", quantile: 0.5},
		{name: leastProgress, higherIsBetter: true, quantile: 0.5},
		{name: inContainer},
	}
	for i := range all {
		all[i].work, all[i].weirOnly = work, true
	}
	return all
}

// limitedLoad is a load for a broker with limits. Kafka is not measured: it needs more to start.
type limitedLoad struct {
	work string
	limits
	hasTLS   bool
	backlogs []backlog // written before the limits apply
	settings []string
	run      func(*broker, *tally) result
}

func (s *suite) measureLimited(l limitedLoad) error {
	return s.repeatForEach(s.runs, func(name string) error {
		if name == "kafka" {
			return nil
		}
		protocol := "PLAINTEXT"
		if l.hasTLS {
			protocol = "SSL"
		}
		b, err := s.startSecured(name, protocol)
		if err != nil {
			return err
		}
		defer s.discard(b)
		if !l.hasTLS {
			b.secured = nil
		}
		for _, topic := range l.backlogs {
			if err := topic.create(b); err != nil {
				return err
			}
		}
		b.settings = append(b.settings, l.settings...)
		r, err := b.runLimited(l.limits, func(t *tally) result {
			for _, topic := range l.backlogs {
				if !t.ok(awaitReady(b, topic.topic, topic.partitions)) {
					return nil
				}
			}
			return l.run(b, t)
		})
		if err == nil {
			s.addResult(l.work, name, r)
		}
		return err
	})
}

// smallBatches fills two Fetch responses of the default size.
func smallBatches() backlog { return backlog{"small", 50, 2000, formatBatch(time.Now(), 1000, "")} }

// during returns a function that is true for some seconds from now.
func (s *suite) during(seconds float64) func() bool {
	begin := time.Now()
	return func() bool { return time.Since(begin).Seconds() < s.seconds(seconds) }
}

// catchUp measures consumers of a backlog of small batches, without a limit.
func (s *suite) catchUp() error {
	small := smallBatches()
	return s.measureLimited(limitedLoad{work: catchUpWork, backlogs: []backlog{small},
		run: func(b *broker, t *tally) result {
			return result{leastProgress: slices.Min(t.runClients(b, 20, func(c *cheapClient) error {
				return c.consume(small, func() bool { return c.bytes < s.bytes(2*small.bytes()) })
			}))}
		}})
}

// crowded measures 200 such consumers beside 200 producers of 1 MB requests.
func (s *suite) crowded() error {
	plain, secured := s.crowd(crowdWork), s.crowd(crowdTLSWork)
	secured.hasTLS = true
	return errors.Join(s.measureLimited(plain), s.measureLimited(secured))
}

func (s *suite) crowd(work string) limitedLoad {
	small, large := smallBatches(), backlog{"large", 4, 1, formatBatch(time.Now(), 250_000, "")}
	frame := formatProduce(large.topic, large.partitions, large.batch)
	return limitedLoad{work: work, limits: limits{128, 1024}, backlogs: []backlog{small, large},
		run: func(b *broker, t *tally) result {
			more, consumed := s.during(8), make(chan []float64)
			go func() {
				consumed <- t.runClients(b, 200, func(c *cheapClient) error { return c.consume(small, more) })
			}()
			produced := t.runClients(b, 200, func(c *cheapClient) error {
				for range 10 { // bounds the disk space
					if err := c.produce(frame); err != nil || !more() {
						return err
					}
				}
				return nil
			})
			return result{leastProgress: slices.Min(append(produced, <-consumed...))}
		}}
}

func proxyWork(gate string) string { return gate + ", " + crowdWork }

// crowdedProxy measures the same clients through a proxy with limits. Its broker has none.
func (s *suite) crowdedProxy() error {
	return s.repeatForEach(s.runs, func(name string) error {
		if name == "kafka" {
			return nil
		}
		return errors.Join(s.crowdGate(name, "proxy"), s.crowdGate(name, "--single"), s.crowdGate(name, "encrypt"))
	})
}

func (s *suite) crowdGate(name, gate string) error {
	b, err := s.startBroker(name)
	if err != nil {
		return err
	}
	defer s.discard(b)
	g, err := placeBroker(gate, s.dir)
	if err != nil {
		return err
	}
	defer s.discard(g)
	if g.args, err = proxyCommand(g, b); err != nil {
		return err
	}
	if err := g.start(); err != nil {
		return err
	}
	if err := awaitReady(g, "", 0); err != nil {
		return err
	}
	load := s.crowd(proxyWork(gate))
	for _, topic := range load.backlogs {
		if err := topic.create(g); err != nil {
			return err
		}
	}
	r, err := g.runLimited(load.limits, func(t *tally) result { return load.run(g, t) })
	if err == nil {
		s.addResult(load.work, name, r)
	}
	return err
}

// proxyCommand returns the command line of g in front of upstream. The name of g is proxy (a port for
// each broker), --single (one address for all) or encrypt (with that filter).
func proxyCommand(g, upstream *broker) ([]string, error) {
	if g.name == "encrypt" {
		keys, config := filepath.Join(g.dir, "keys.txt"), filepath.Join(g.dir, "proxy.yaml")
		text := fmt.Sprintf("clusters:\n- upstream: [%q]\n  listen: %s\n  base-port: -1\n  filters:\n"+
			"  - encrypt: {topics: [small, large], readers: ['*'], key-file: %q}\n", upstream.addr(), g.addr(), keys)
		return []string{upstream.cmd.Path, "proxy", "--config", config}, errors.Join(
			os.WriteFile(keys, []byte("1 "+strings.Repeat("A", 43)+"=\n"), 0o600),
			os.WriteFile(config, []byte(text), 0o644))
	}
	args := []string{upstream.cmd.Path, "proxy", "--upstream", upstream.addr(), "--listen", g.addr(), "--base-port", "-1"}
	if g.name == "--single" {
		args = append(args, g.name)
	}
	return args, nil
}

// besidePaused measures a consumer with a round trip of 2 ms, alone and beside consumers that do not
// read their responses.
func (s *suite) besidePaused() error {
	small, other := smallBatches(), backlog{"other", 1, 1024, formatBatch(time.Now(), 16_000, "")}
	return s.measureLimited(limitedLoad{work: pausedWork, backlogs: []backlog{small, other},
		run: func(b *broker, t *tally) result {
			const seconds = 4
			read := func() float64 {
				more := s.during(seconds)
				return t.runClients(b, 1, func(c *cheapClient) error {
					return c.consume(other, func() bool { time.Sleep(2 * time.Millisecond); return more() }) // the round trip
				})[0]
			}
			alone := read()
			for range 20 {
				if c, err := dialCheap(b); t.ok(err) {
					defer c.conn.Close()
					t.ok(c.send(formatter.AppendRequest(nil, newFetch(small.topic, make([]int, small.partitions)), 0)))
				}
			}
			time.Sleep(2 * time.Second) // the responses fill the sockets
			beside := read()
			return result{"MB/s alone": alone / s.seconds(seconds), "MB/s": beside / s.seconds(seconds),
				leastProgress: beside}
		}})
}

// hugeRecords measures six clients that each write a record of 50 MB concurrently, and read one.
func (s *suite) hugeRecords() error {
	huge := backlog{"huge", 1, 1, formatBatch(time.Now(), 50_000_000, "")}
	frame := formatProduce(huge.topic, 1, huge.batch)
	return s.measureLimited(limitedLoad{work: hugeWork, limits: limits{mib: 256},
		backlogs: []backlog{{topic: huge.topic, partitions: 1}}, settings: []string{"message.max.bytes=60000000"},
		run: func(b *broker, t *tally) result {
			return result{leastProgress: slices.Min(t.runClients(b, 6, func(c *cheapClient) error {
				if err := c.produce(frame); err != nil {
					return err
				}
				return c.consume(huge, func() bool { return false })
			}))}
		}})
}

// compactKeys measures the compaction of one segment with 5 million keys.
func (s *suite) compactKeys() error {
	const topic = "keys"
	return s.measureLimited(limitedLoad{work: compactionWork, limits: limits{mib: 128},
		settings: []string{"log.cleaner.backoff.ms=100"},
		run: func(b *broker, t *tally) result {
			if !t.ok(createTopic(b, topic, 1, "cleanup.policy=compact", "segment.ms=3600000",
				"min.cleanable.dirty.ratio=0")) || !t.ok(awaitReady(b, topic, 1)) {
				return nil
			}
			written := t.runClients(b, 1, func(c *cheapClient) error { return c.writeKeys(topic, s.count(500)) })
			begin := time.Now()
			t.ok(awaitCompaction(b, topic))
			return result{leastProgress: written[0], "seconds": time.Since(begin).Seconds()}
		}})
}

// writeKeys writes batches of 10,000 distinct keys, and rolls the segment. The segment's last record
// replaces its first.
func (c *cheapClient) writeKeys(topic string, batches int) (err error) {
	write := func(at time.Time, keys ...string) {
		if err == nil {
			err = c.produce(formatProduce(topic, 1, formatBatch(at, 4, keys...)))
		}
	}
	old, keys := time.Now().Add(-2*time.Hour), make([]string, 10_000)
	write(old, "first")
	for i := range batches {
		for j := range keys {
			keys[j] = strconv.Itoa(i*len(keys) + j)
		}
		write(old, keys...)
	}
	write(old, "first")
	write(time.Now(), "roll")
	return err
}

// awaitCompaction waits until the record at offset 0 is gone.
func awaitCompaction(b *broker, topic string) error {
	q := newFetch(topic, []int{0})
	q.MaxBytes = 1
	return poll(b, func(w *wire) (bool, error) {
		time.Sleep(200 * time.Millisecond) // polling must not add to the measured CPU time
		r, err := w.call(q, q.Version)
		if err != nil {
			return false, err
		}
		var first kmsg.RecordBatch
		if err := first.ReadFrom(r.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches); err != nil {
			return false, fmt.Errorf("the first batch of %s: %w", topic, err)
		}
		return first.FirstOffset > 0 || first.NumRecords == 0, nil
	})
}

// fewFiles measures connected clients of 5,000 partitions, while 2,000 more connections are opened.
func (s *suite) fewFiles() error {
	var wide []backlog
	for _, name := range numberedNames("wide-%d", 5) {
		// These batches are large enough to be sent from their files.
		wide = append(wide, backlog{name, s.count(perTopic), 1, formatBatch(time.Now(), 10_000, "")})
	}
	return s.measureLimited(limitedLoad{work: filesWork, limits: limits{files: 1024}, backlogs: wide,
		run: func(b *broker, t *tally) result {
			var clients []*cheapClient
			for range len(wide) + 1 {
				c, err := dialCheap(b)
				if !t.ok(err) {
					return nil
				}
				defer c.conn.Close()
				clients = append(clients, c)
			}
			for range 2000 {
				if conn, err := net.DialTimeout("tcp", b.addr(), 10*time.Millisecond); err == nil {
					defer conn.Close()
				}
			}
			var all sync.WaitGroup
			progress := make([]float64, len(wide))
			for i, l := range wide {
				all.Go(func() {
					c, frame := clients[i], formatProduce(l.topic, l.partitions, l.batch)
					for range 2 {
						if !t.ok(c.produce(frame)) || !t.ok(c.consume(l, func() bool { return false })) {
							break
						}
					}
					t.bytes.Add(c.bytes)
					progress[i] = float64(c.bytes) / 1e6
				})
			}
			all.Wait()
			t.ok(newWire(clients[len(wide)].conn).createTopic("late")) // writes to the metadata log
			return result{leastProgress: slices.Min(progress)}
		}})
}

func (w *wire) createTopic(name string) error {
	r, err := w.call(&kmsg.CreateTopicsRequest{TimeoutMillis: 30_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}}, 4)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
}
