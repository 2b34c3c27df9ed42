package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// tunedKafka has the buffers and fetch sizes for a long link. The kernel limits the send buffer to
// twice net.core.wmem_max, and with -1 grows the receive buffer beyond what a program may set.
var tunedKafka = []string{
	"socket.send.buffer.bytes=16777216", "socket.receive.buffer.bytes=-1", "replica.socket.receive.buffer.bytes=-1",
	"replica.fetch.max.bytes=33554432", "replica.fetch.response.max.bytes=52428800",
}

const isolatedVariable = "WEIR_BENCH_ISOLATED"

// runIsolated runs measureNetwork in a process with a private network and mount namespace.
func runIsolated(out io.Writer, args ...string) error {
	if err := runCommand("compat-tests/kafka/kafka.sh", "jars", kafkaVersion); err != nil { // needs the real network
		return err
	}
	self := exec.Command("/proc/self/exe", append([]string{"network"}, args...)...)
	self.Env, self.Stdout, self.Stderr = append(os.Environ(), isolatedVariable+"=1"), out, os.Stderr
	self.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if err := self.Start(); err != nil {
		return fmt.Errorf("cannot create a network namespace, which needs root: %w", err)
	}
	return self.Wait()
}

// distant compares Weir with a tuned Kafka, with a round trip of 20 ms between the nodes.
func (s *suite) distant() error {
	if earlierBinary != "" {
		return fmt.Errorf("%w: the phase compares only with Kafka", errSkipped)
	}
	var out bytes.Buffer
	if err := runIsolated(&out, "-turns", fmt.Sprint(s.runs), "-dir", s.dir, "-time", fmt.Sprint(s.seconds(4), "s"),
		"-brokers", strings.ReplaceAll(strings.Join(s.names, ","), "kafka", "tuned")); err != nil {
		return err
	}
	var o outcome
	err := json.Unmarshal(out.Bytes(), &o)
	s.works = o.Works
	return err
}

// takeDistantTurns is the part of the phase distant that runs inside the namespace.
func (s *suite) takeDistantTurns(l *links, d time.Duration) error {
	l.delay.Store(int64(10 * time.Millisecond))
	var all []*cluster
	for _, name := range s.names {
		c, err := newDistantCluster(name, s.dir)
		if err != nil {
			return err
		}
		defer s.discard(c)
		if err := c.startAndWait(); err != nil {
			return err
		}
		all = append(all, c)
	}
	return s.takeClusterTurns(all, distantWork, 1, func(c *cluster, topic string) (result, error) {
		latency, err := lightLatency(c, topic, kgo.AllISRAcks())
		if err != nil {
			return nil, err
		}
		rate, err := saturate(c, topic+"-load", 6, false, d)
		return result{"MB/s": rate * mib / 1e6, "ack p50 ms": latency}, err
	})
}

// measureNetwork compares clusters whose nodes are 2, 20 and 80 ms apart, and prints the results as JSON.
func measureNetwork(args []string) error {
	if os.Getenv(isolatedVariable) == "" {
		return runIsolated(os.Stdout, args...)
	}
	flags := flag.NewFlagSet("network", flag.ExitOnError)
	names := flags.String("brokers", "link,kafka,tuned,weir", "what to measure: plain TCP, Kafka, tuned Kafka, Weir")
	roundTrips := flags.String("round-trips", "2ms,20ms,80ms", "the delays between the nodes")
	d := flags.Duration("time", 6*time.Second, "of each throughput, after a warm-up of half that")
	turns := flags.Int("turns", 0, "measure only throughput and latency at 20 ms, this many times")
	dir := flags.String("dir", filepath.Join("bin", "bench-data"), "directory for the brokers' data; needs 15 GiB")
	if err := errors.Join(flags.Parse(args), os.MkdirAll(*dir, 0o755)); err != nil {
		return err
	}
	l, err := newLinks()
	if err != nil {
		return err
	}
	s := &suite{scale: 1, dir: *dir, runs: *turns, names: strings.Split(*names, ",")}
	o, err := s.phase(phase{"network", func(s *suite) (err error) {
		if s.runs > 0 {
			return s.takeDistantTurns(l, *d)
		}
		for _, name := range s.names {
			err = errors.Join(err, s.measureDistant(l, name, strings.Split(*roundTrips, ","), *d))
		}
		return err
	}})
	out := json.NewEncoder(os.Stdout)
	out.SetIndent("", " ")
	return errors.Join(err, out.Encode(o))
}

func (s *suite) measureDistant(l *links, name string, roundTrips []string, d time.Duration) (err error) {
	l.delay.Store(0)
	measure := func(string) (result, error) {
		usual, err := l.measure(0)
		if err != nil {
			return nil, err
		}
		tuned, err := l.measure(16 << 20)
		return usual.with(tuned, ", largest send buffer"), err
	}
	if name != "link" {
		c, failed := newDistantCluster(name, s.dir)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, c.remove()) }()
		if err := errors.Join(c.start(), c.awaitAll()); err != nil {
			return err
		}
		measure = func(suffix string) (result, error) { return measureReplication(c, suffix, d) }
	}
	for _, text := range roundTrips {
		roundTrip, err := time.ParseDuration(text)
		if err != nil {
			return err
		}
		l.delay.Store(int64(roundTrip / 2))
		r, err := measure(text)
		if err != nil {
			return fmt.Errorf("%s at %s: %w", name, text, err)
		}
		s.addResult("round trip "+text, name, r)
	}
	return nil
}

// newDistantCluster returns a cluster with SASL_SSL between its nodes, and plaintext for clients.
func newDistantCluster(name, dir string) (*cluster, error) {
	keys := filepath.Join(dir, name+"-keystore.pem")
	_, keysErr := writeCertificate(keys)
	nodes, nodesErr := freePort()
	controllers, controllersErr := freePort()
	if err := errors.Join(keysErr, nodesErr, controllersErr); err != nil {
		return nil, err
	}
	var more []string
	if name == "tuned" {
		name, more = "kafka", tunedKafka
	}
	login := fmt.Sprintf(".plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "+
		"username=%[1]q password=%[2]q user_%[1]s=%[2]q;", "bench", "bench-password")
	return newClusterOn(name, dir, func(b *broker) error {
		b.namespace, b.host = namespaceOf(b.id), fmt.Sprintf("10.0.%d.2", b.id)
		listeners := fmt.Sprintf("listeners=PLAINTEXT://%s,NODES://10.1.0.%d:%d,CONTROLLER://10.1.0.%d:%d",
			b.addr(), b.id, nodes, b.id, controllers)
		b.settings = append(append(b.settings, more...), listeners, "advertised."+listeners,
			fmt.Sprintf("controller.quorum.voters=1@10.1.0.1:%[1]d,2@10.1.0.2:%[1]d,3@10.1.0.3:%[1]d", controllers),
			"inter.broker.listener.name=NODES",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,NODES:SASL_SSL,CONTROLLER:SASL_SSL",
			"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
			"listener.name.nodes"+login, "listener.name.controller"+login, "ssl.endpoint.identification.algorithm=",
			"ssl.keystore.type=PEM", "ssl.keystore.location="+keys, "ssl.truststore.type=PEM", "ssl.truststore.location="+keys)
		return nil
	})
}

func measureReplication(c *cluster, suffix string, d time.Duration) (r result, err error) {
	r = result{}
	for i, load := range []struct {
		name       string
		partitions int
		churn      bool
	}{{"warm-up", 6, false}, {"1 partition", 1, false}, {"6 partitions", 6, false}, {"6 partitions with churn", 6, true}} {
		if r[load.name+" MiB/s"], err = saturate(c, fmt.Sprint("load", i, "-", suffix), load.partitions, load.churn, d); err != nil {
			return nil, err
		}
	}
	if err := c.createTopicLedBy("light-"+suffix, 1); err != nil {
		return nil, err
	}
	for name, acks := range map[string]kgo.Acks{"acks=1": kgo.LeaderAck(), "acks=all": kgo.AllISRAcks()} {
		if r[name+" p50 ms"], err = lightLatency(c, "light-"+suffix, acks); err != nil {
			return nil, err
		}
	}
	gap, err := (&failure{controller: true, inject: measureKill}).runOnce(c, "killed-"+suffix)
	return r.with(gap, ""), err
}

// lightLatency returns the median produce latency of single records, in milliseconds.
func lightLatency(c *cluster, topic string, acks kgo.Acks) (float64, error) {
	client, err := producer(c, topic, kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite())
	if err != nil {
		return 0, err
	}
	defer client.Close()
	return medianMs(110*time.Millisecond, func() error {
		return client.ProduceSync(context.Background(), &kgo.Record{Value: payload[:100]}).FirstErr()
	})
}

// saturate returns the acknowledged MiB/s of 48 producers, each with one record of almost 1 MB in flight.
// Kafka handles one request of a connection at a time. With churn, a topic is created every second.
func saturate(c *cluster, topic string, partitions int, churn bool, d time.Duration) (float64, error) {
	if err := createTopic(c, topic, partitions); err != nil {
		return 0, err
	}
	if err := c.awaitLeaders(c.nodes[0], topic, partitions); err != nil {
		return 0, err
	}
	if err := pretouch(c.nodes[0].dir, gib); err != nil {
		return 0, err
	}
	value, topics := make([]byte, 990_000), []string{topic}
	var workers []func() (int, error)
	for i := range 48 {
		client, err := producer(c, topic, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(),
			kgo.ProduceRequestTimeout(maxWait))
		if err != nil {
			return 0, err
		}
		defer client.Close()
		workers = append(workers, func() (int, error) {
			return len(value), client.ProduceSync(context.Background(), &kgo.Record{Value: value, Partition: int32(i % partitions)}).FirstErr()
		})
	}
	if tick := time.Tick(time.Second); churn {
		workers = append(workers, func() (int, error) {
			<-tick
			topics = append(topics, fmt.Sprint(topic, "-", len(topics)))
			return 0, createTopic(c, topics[len(topics)-1], clusterSize)
		})
	}
	rate, err := mibPerSecond(d, workers...)
	return rate, errors.Join(err, deleteTopic(c, topics...))
}

// mibPerSecond repeats all workers concurrently, and returns their rate during d, after a warm-up. A call
// counts with its share of that time, because acknowledgements arrive in bursts.
func mibPerSecond(d time.Duration, workers ...func() (bytes int, err error)) (float64, error) {
	from := time.Now().Add(d / 2)
	var total atomic.Int64
	var running sync.WaitGroup
	errs := make([]error, len(workers))
	for i, work := range workers {
		running.Go(func() {
			for began := time.Since(from); began < d && errs[i] == nil; {
				var n int
				n, errs[i] = work()
				ended := time.Since(from)
				total.Add(int64(n) * int64(max(0, min(ended, d)-max(began, 0))) / int64(max(ended-began, 1)))
				began = ended
			}
		})
	}
	running.Wait()
	return float64(total.Load()) / mib / d.Seconds(), errors.Join(errs...)
}

func medianMs(pause time.Duration, do func() error) (float64, error) {
	var all []float64
	for range 15 {
		time.Sleep(pause) // keeps the traffic light
		began := time.Now()
		if err := do(); err != nil {
			return 0, err
		}
		all = append(all, milliseconds(time.Since(began)))
	}
	slices.Sort(all)
	return all[len(all)/2], nil
}
