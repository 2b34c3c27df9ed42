//go:build unix

package testdisk

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/config"
	"weir/internal/net/memnet"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

const address = "127.0.0.1:9092"

// single is a broker, its client, and what it has acknowledged.
type single struct {
	t       *testing.T
	disk    *Disk
	process *memnet.Process
	broker  *broker.Broker
	conn    net.Conn
	log     bytes.Buffer
	advance func(time.Duration) // the virtual clock
	serial  int
	values  map[string]map[int]string // by topic and key
}

// withSingle runs a test in virtual time.
func withSingle(t *testing.T, seed uint64, test func(*testing.T, *single)) {
	synctest.Test(t, func(t *testing.T) {
		d, err := New(t.TempDir(), seed)
		must(t, err)
		s := &single{t: t, disk: d, advance: time.Sleep, values: map[string]map[int]string{}}
		t.Cleanup(func() {
			s.crash(false)
			if time.Sleep(time.Hour); t.Failed() { // the last timeouts have expired
				t.Logf("seed %d:\n%s", seed, &s.log)
			}
		})
		test(t, s)
	})
}

func (s *single) crash(powerLoss bool) {
	s.process.Kill()
	must(s.t, s.disk.Crash(powerLoss))
	if s.broker != nil {
		_ = s.broker.Close() // its disk is gone
		s.broker = nil
	}
	synctest.Wait()
}

func TestBrokerKeepsWhatItAcknowledged(t *testing.T) {
	for seed := range testseed.Range(t, 2) {
		withSingle(t, seed, func(_ *testing.T, s *single) {
			rnd := rand.New(rand.NewPCG(seed, 1))
			for range testenv.Rounds(6, 30) {
				s.liveAndCrash(rnd)
			}
		})
	}
}

func (s *single) liveAndCrash(rnd *rand.Rand) {
	powerLoss, cut := rnd.IntN(4) > 0, make(chan struct{})
	arm := func(ops int) {
		s.disk.CrashAfter(1+rnd.IntN(ops), powerLoss, func() { close(cut); s.process.Kill() })
	}
	defer s.crash(powerLoss)
	if rnd.IntN(4) == 0 {
		arm(60)
		if err := s.start(); err != nil {
			select {
			case <-cut:
			default:
				s.t.Fatal(err)
			}
		}
		return
	}
	must(s.t, s.start())
	s.verify()
	arm(300)
	for i := 0; i < 300 && s.work(rnd) == nil; i++ {
		s.advance(time.Duration(rnd.IntN(2)) * time.Second)
	}
}

func (s *single) start() error {
	s.process = memnet.New(0).Process("127.0.0.1")
	source, err := config.FromSets([]string{
		"log.dirs=" + s.disk.Dir() + "/data", "listeners=PLAINTEXT://" + address, "http.listeners=",
	})
	must(s.t, err)
	settings, _, err := config.Resolve(source)
	must(s.t, err)
	s.broker, err = broker.Start(s.t.Context(), broker.Config{
		Settings: settings, Logger: slog.New(slog.NewTextHandler(&s.log, nil)),
		FS: s.disk.FS(), MetadataFS: s.disk.FS(),
		Dial: s.process.Dial, Listen: s.process.Listen, ListenPacket: s.process.ListenPacket,
	})
	if err == nil {
		s.conn, err = s.process.Dial(s.t.Context(), "tcp", address)
	}
	return err
}

// call sends a request of a version without tagged fields. Unlike a client, it never retries.
func (s *single) call(req kmsg.Request, resp kmsg.Response) error {
	if _, err := s.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)); err != nil {
		return err
	}
	var header struct{ Size, Correlation int32 }
	if err := binary.Read(s.conn, binary.BigEndian, &header); err != nil {
		return err
	}
	body := make([]byte, header.Size-4)
	if _, err := io.ReadFull(s.conn, body); err != nil {
		return err
	}
	resp.SetVersion(req.GetVersion())
	return resp.ReadFrom(body)
}

func (s *single) work(rnd *rand.Rand) error {
	s.serial++
	topics := slices.Sorted(maps.Keys(s.values))
	if len(topics) < 4 {
		return s.create(fmt.Sprint("t", s.serial), []string{"delete", "compact"}[rnd.IntN(2)])
	}
	topic := topics[rnd.IntN(len(topics))]
	switch rnd.IntN(40) {
	case 0:
		delete(s.values, topic)
		return s.call(&kmsg.DeleteTopicsRequest{Version: 3, TopicNames: []string{topic}, TimeoutMillis: 5000},
			new(kmsg.DeleteTopicsResponse))
	case 1:
		s.disk.SetFull(true)
		defer s.disk.SetFull(false)
	}
	return s.produce(topic, rnd.IntN(30), fmt.Sprintf("<%d%s>", s.serial, strings.Repeat("x", rnd.IntN(900))))
}

func (s *single) create(topic, policy string) error {
	var resp kmsg.CreateTopicsResponse
	err := s.call(&kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: 1, ReplicationFactor: 1, Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "flush.messages", Value: new("1")},
			{Name: "segment.ms", Value: new("10000")},
			{Name: "cleanup.policy", Value: &policy},
		},
	}}}, &resp)
	if err == nil && resp.Topics[0].ErrorCode == 0 {
		s.values[topic] = map[int]string{}
	}
	return err
}

func (s *single) produce(topic string, key int, value string) error {
	delete(s.values[topic], key) // compaction may remove it, even if there is no response
	var resp kmsg.ProduceResponse
	err := s.call(&kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batchOf(key, value)}},
	}}}, &resp)
	if err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0 {
		s.values[topic][key] = value
	}
	return err
}

func batchOf(key int, value string) []byte {
	r := kmsg.Record{Key: fmt.Append(nil, key), Value: []byte(value)}
	r.Length = int32(len(r.AppendTo(nil)) - 1)
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1,
		FirstSequence: -1, NumRecords: 1, Records: r.AppendTo(nil)}
	b.Length = int32(len(b.AppendTo(nil)) - 12)
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[crcStart:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

func (s *single) fetch(topic string, offset int64) kmsg.FetchResponseTopicPartition {
	var resp kmsg.FetchResponse
	must(s.t, s.call(&kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1 << 24, Topics: []kmsg.FetchRequestTopic{{
		Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: offset, PartitionMaxBytes: 1 << 24}},
	}}}, &resp))
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		s.t.Fatalf("fetch of %s at %d: error %d", topic, offset, p.ErrorCode)
	}
	return p
}

func (s *single) verify() {
	for topic, values := range s.values {
		s.fetch(topic, 0) // loads the log, whose high watermark then waits for a sync
		synctest.Wait()
		var stored []byte
		for offset, end := int64(0), int64(1); offset < end; {
			p := s.fetch(topic, offset)
			offset, end = offset+1, p.HighWatermark
			for b := record.Batch(p.RecordBatches); isIntact(b); b = b[b.Size():] {
				stored, offset = append(stored, b[:b.Size()]...), b.NextOffset()
			}
		}
		for key, value := range values {
			if !bytes.Contains(stored, []byte(value)) {
				s.t.Fatalf("%s has lost the value %.8s of key %d", topic, value, key)
			}
		}
	}
}

// A kill leaves names that only the page cache has. The next run must not build on them.
func TestPowerLossAfterKilledFirstStart(t *testing.T) {
	withSingle(t, testseed.Get(t), func(t *testing.T, s *single) {
		for i, killed := 0, true; killed; i += testenv.IfShort(9, 1) {
			must(t, s.disk.Wipe())
			clear(s.values)
			s.disk.CrashAfter(1+i/2, false, func() {})
			killed = s.start() != nil
			s.crash(false)
			must(t, s.start())
			must(t, s.create("t", "delete"), s.produce("t", 0, "value"))
			s.crash(true)
			must(t, s.start())
			s.verify()
			s.crash(false)
		}
	})
}

// Recovery cuts a torn write from a segment that gets no further records. If the write came back,
// the next recovery would end the log there.
func TestTornTailStaysCut(t *testing.T) {
	withSingle(t, testseed.Get(t), func(t *testing.T, s *single) {
		must(t, s.start())
		must(t, s.create("t", "delete"))
		for i := range testenv.Rounds(4, 12) {
			must(t, s.produce("t", 0, "before"), s.broker.Close())
			segments, err := filepath.Glob(s.disk.Dir() + "/data/t-0*/wal/*")
			must(t, err)
			tail := segments[len(segments)-1]
			info, err := os.Stat(tail)
			must(t, err, write(vfs.OS, tail, os.O_APPEND, "torn"))
			f, err := s.disk.FS().OpenFile(tail, os.O_WRONLY, 0)
			if must(t, err, f.Sync()); i%2 == 0 { // as if a recovery was killed before its sync
				must(t, f.Truncate(info.Size()))
			}
			must(t, f.Close())
			s.advance(time.Minute) // the next record rolls the log
			must(t, s.start())
			must(t, s.produce("t", 1, fmt.Sprint("after", i)))
			s.crash(true)
			must(t, s.start())
			s.verify()
		}
	})
}

func TestFlipBit(t *testing.T) {
	withSingle(t, testseed.Get(t), func(t *testing.T, s *single) {
		must(t, s.start())
		must(t, s.create("t", "delete"), s.produce("t", 0, "value"))
		for i, prefix := range []string{"other", "t-0", "t-0"} { // at last, no batch is intact
			if what, err := s.disk.FlipBit(prefix); err != nil || (what != "") != (i == 1) {
				t.Errorf("flip %d: %q, %v", i, what, err)
			}
		}
	})
}
