package tiered

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	compat "weir/compat-tests"
)

// startKafka starts Apache Kafka with the store that its own tests use, a folder.
func startKafka(t *testing.T) *compat.Broker {
	t.Helper()
	script, err := compat.KafkaScript()
	if err != nil {
		t.Fatal(err)
	}
	jar, err := exec.Command(script, "tiered-store").Output()
	if err != nil {
		t.Fatalf("kafka.sh tiered-store: %v", err)
	}
	return compat.SharedKafka(t, "4.4.0",
		"remote.log.storage.system.enable=true",
		"remote.log.manager.task.interval.ms=200",
		"log.retention.check.interval.ms=200",
		"remote.fetch.max.wait.ms=30000",
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"remote.log.storage.manager.class.path="+strings.TrimSpace(string(jar)),
		"remote.log.metadata.manager.listener.name=PLAINTEXT",
		"rlmm.config.remote.log.metadata.topic.num.partitions=1",
		"rlmm.config.remote.log.metadata.topic.replication.factor=1",
		"rsm.config.dir="+compat.SharedDir(t))
}

// side is one of the two brokers, with its answers as text.
type side struct {
	t       *testing.T
	addr    string
	ids     map[string][16]byte // topic ids
	clients map[[2]int16]*kgo.Client
	answers []string
}

// clientFor returns a client that sends a request in a version.
func (s *side) clientFor(key, version int16) *kgo.Client {
	s.t.Helper()
	if client := s.clients[[2]int16{key, version}]; client != nil {
		return client
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(key, version)
	client, err := kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.MaxVersions(versions))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(client.Close)
	s.clients[[2]int16{key, version}] = client
	return client
}

// ask sends a request in a version.
func (s *side) ask(version int16, q kmsg.Request) kmsg.Response {
	s.t.Helper()
	client := s.clientFor(q.Key(), version)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	r, err := client.SeedBrokers()[0].Request(ctx, q)
	if err != nil {
		s.t.Fatalf("%s v%d: %v", kmsg.NameForKey(q.Key()), version, err)
	}
	if r.GetVersion() != version {
		s.t.Fatalf("%s v%d was sent as v%d", kmsg.NameForKey(q.Key()), version, r.GetVersion())
	}
	return r
}

func (s *side) note(format string, args ...any) {
	s.answers = append(s.answers, fmt.Sprintf(format, args...))
}

// create creates a topic, or only checks its settings.
func (s *side) create(name string, onlyCheck bool, settings ...string) kmsg.CreateTopicsResponseTopic {
	s.t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	q := kmsg.NewPtrCreateTopicsRequest()
	q.TimeoutMillis, q.ValidateOnly = 10_000, onlyCheck
	q.Topics = append(q.Topics, topic)
	return s.ask(7, q).(*kmsg.CreateTopicsResponse).Topics[0]
}

// list asks for the offset of a time in several topics.
func (s *side) list(version int16, time int64, names ...string) []kmsg.ListOffsetsResponseTopic {
	s.t.Helper()
	q := kmsg.NewPtrListOffsetsRequest()
	q.ReplicaID, q.TimeoutMillis = -1, 60_000
	for _, name := range names {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = time
		q.Topics = append(q.Topics, kmsg.ListOffsetsRequestTopic{Topic: name,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}})
	}
	topics := s.ask(version, q).(*kmsg.ListOffsetsResponse).Topics
	// Kafka sometimes misses that a search in the store has ended, and then says so after 30 s.
	// Clients repeat the request.
	if slices.ContainsFunc(topics, func(t kmsg.ListOffsetsResponseTopic) bool {
		return t.Partitions[0].ErrorCode == kerr.RequestTimedOut.Code
	}) {
		topics = s.ask(version, q).(*kmsg.ListOffsetsResponse).Topics
	}
	slices.SortFunc(topics, func(a, b kmsg.ListOffsetsResponseTopic) int { return cmp.Compare(a.Topic, b.Topic) })
	return topics
}

func (s *side) listOffset(version int16, name string, time int64) kmsg.ListOffsetsResponseTopicPartition {
	s.t.Helper()
	return s.list(version, time, name)[0].Partitions[0]
}

const firstTime = 1_700_000_000_000 // of the records, one a second

// write writes a batch of 10 records. It does so without a producer, which could split the batch.
func (s *side) write(topic string, from int) {
	s.t.Helper()
	var records []byte
	for n := range 10 {
		r := kmsg.Record{TimestampDelta64: int64(n) * 1000, OffsetDelta: int32(n),
			Value: fmt.Appendf(nil, "%030000d", from+n)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		records = r.AppendTo(records)
	}
	first := firstTime + int64(from)*1000
	b := kmsg.RecordBatch{Magic: 2, LastOffsetDelta: 9, FirstTimestamp: first, MaxTimestamp: first + 9000,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 10, Records: records}
	b.Length = int32(len(b.AppendTo(nil)) - 12)
	batch := b.AppendTo(nil)
	binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
	q := kmsg.NewPtrProduceRequest()
	q.Acks, q.TimeoutMillis = -1, 60_000
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	if code := s.ask(9, q).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
		s.t.Fatalf("write to %s: error %d", topic, code)
	}
}

// prepare creates the topics, and waits until two of three segments are only in the store.
func (s *side) prepare() {
	s.t.Helper()
	s.ids = map[string][16]byte{}
	tiered := []string{"remote.storage.enable=true", "segment.bytes=1048576", "local.retention.bytes=1",
		"retention.ms=-1"}
	local := []string{"retention.ms=-1"} // the records are years old
	for name, settings := range map[string][]string{"old": tiered, "new": tiered, "empty": tiered, "local": local} {
		r := s.create(name, false, settings...)
		if r.ErrorCode != 0 {
			s.t.Fatalf("create %s: error %d", name, r.ErrorCode)
		}
		s.ids[name] = r.TopicID
		await(s.t, "the topic has a leader", func() bool { return s.listOffset(11, name, -1).ErrorCode == 0 })
	}
	s.write("new", 0)
	s.write("local", 0)
	for n := range 8 {
		s.write("old", n*10)
	}
	await(s.t, "two segments are only in the store", func() bool {
		return s.listOffset(11, "old", latestTiered).Offset == 59 && s.listOffset(11, "old", earliestLocal).Offset == 60
	})
}

// listOffsets asks for all special timestamps, and for times, in the versions that know them.
func (s *side) listOffsets(from int16, names ...string) {
	first := map[int64]int16{-3: 7, -4: 8, -5: 9, -6: 11}
	times := []int64{-1, -2, -3, -4, -5, -6, 0, firstTime + 12_500, firstTime + 60_000,
		firstTime + 79_000, firstTime + 80_000}
	for version := from; version <= 11; version++ {
		for _, time := range times {
			if version < first[time] {
				continue
			}
			s.noteOffsets(version, time, names...)
		}
	}
}

func (s *side) noteOffsets(version int16, time int64, names ...string) {
	for _, topic := range s.list(version, time, names...) {
		r := topic.Partitions[0]
		s.note("ListOffsets v%d of %s, time %d: error %d, offset %d, time %d, epoch %d",
			version, topic.Topic, time, r.ErrorCode, r.Offset, r.Timestamp, r.LeaderEpoch)
	}
}

func (s *side) findEpochs() {
	for version := int16(2); version <= 4; version++ {
		for epoch := int32(-1); epoch < 2; epoch++ {
			p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
			p.LeaderEpoch = epoch
			q := kmsg.NewPtrOffsetForLeaderEpochRequest()
			q.ReplicaID = -1
			q.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "old",
				Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}}
			r := s.ask(version, q).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
			s.note("OffsetForLeaderEpoch v%d, epoch %d: error %d, epoch %d ends at %d",
				version, epoch, r.ErrorCode, r.LeaderEpoch, r.EndOffset)
		}
	}
}

// fetch notes the first batch from each offset.
func (s *side) fetch(versions []int16, offsets ...int64) {
	for _, version := range versions {
		for _, offset := range offsets {
			p := kmsg.NewFetchRequestTopicPartition()
			p.FetchOffset, p.PartitionMaxBytes = offset, 1000
			q := kmsg.NewPtrFetchRequest()
			q.ReplicaID, q.MaxBytes, q.SessionEpoch, q.MinBytes, q.MaxWaitMillis = -1, 1000, -1, 1, 100
			q.Topics = []kmsg.FetchRequestTopic{{Topic: "old", TopicID: s.ids["old"],
				Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			r := s.ask(version, q).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			batch := "no records"
			if b := r.RecordBatches; len(b) > 21 {
				batch = fmt.Sprintf("%d bytes from %d, CRC %x", len(b), binary.BigEndian.Uint64(b), b[17:21])
			}
			s.note("Fetch v%d at %d: error %d, high watermark %d, stable %d, start %d, %s", version, offset,
				r.ErrorCode, r.HighWatermark, r.LastStableOffset, r.LogStartOffset, batch)
		}
	}
}

func (s *side) deleteRecords(offset int64) {
	q := kmsg.NewPtrDeleteRecordsRequest()
	q.TimeoutMillis = 10_000
	q.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "old",
		Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}
	r := s.ask(2, q).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0]
	s.note("DeleteRecords before %d: error %d, start %d", offset, r.ErrorCode, r.LowWatermark)
}

// checkSettings notes how the broker judges the settings of new topics, and changes of old ones.
func (s *side) checkSettings() {
	for _, settings := range []string{
		"cleanup.policy=compact", "cleanup.policy=compact,delete", "cleanup.policy=", "remote.storage.enable=maybe",
		"retention.ms=1000 local.retention.ms=2000", "retention.bytes=1000 local.retention.bytes=2000",
		"retention.ms=1000 local.retention.ms=-1", "local.retention.ms=-3", "local.retention.bytes=-3",
		"remote.log.copy.disable=true local.retention.ms=1", "remote.log.copy.disable=true",
		"local.retention.ms=1000 remote.copy.lag.ms=2000", "remote.log.delete.on.disable=true",
	} {
		r := s.create("checked", true, strings.Fields("remote.storage.enable=true "+settings)...)
		s.note("a topic with %s: error %d, %s", settings, r.ErrorCode, text(r.ErrorMessage))
	}
	for _, change := range []string{
		"old remote.storage.enable=false", "old remote.storage.enable=false remote.log.delete.on.disable=true",
		"old cleanup.policy=compact", "old retention.bytes=0", "old remote.log.copy.disable=true",
		"local remote.storage.enable=true cleanup.policy=compact", "local remote.storage.enable=true",
		"local local.retention.ms=5 retention.ms=1",
	} {
		fields := strings.Fields(change)
		resource := kmsg.NewIncrementalAlterConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, fields[0]
		for _, setting := range fields[1:] {
			key, value, _ := strings.Cut(setting, "=")
			resource.Configs = append(resource.Configs,
				kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
		}
		q := kmsg.NewPtrIncrementalAlterConfigsRequest()
		q.ValidateOnly = true
		q.Resources = append(q.Resources, resource)
		r := s.ask(1, q).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
		s.note("change %s: error %d, %s", change, r.ErrorCode, text(r.ErrorMessage))
	}
}

func text(message *string) string {
	if message == nil {
		return "no message"
	}
	return *message
}

// askAll asks everything that is compared.
func (s *side) askAll() {
	s.listOffsets(1, "old", "new", "empty", "local")
	s.findEpochs()
	s.fetch([]int16{4, 12, 18}, -1, 0, 15, 59, 60, 75, 80, 81)
	s.checkSettings()
	for _, offset := range []int64{81, 35, 20, 65} {
		s.deleteRecords(offset)
		s.listOffsets(11, "old")
		s.fetch([]int16{18}, 34, 35, 64, 65)
	}
	s.deleteRecords(-1)
	for _, time := range []int64{-1, -2, -4, -5, -6, 0} { // for -3, Kafka returns a deleted record
		s.noteOffsets(11, time, "old")
	}
	s.fetch([]int16{18}, 79, 80)
}

// Weir answers requests about records in the store as Kafka does.
func TestAnswersOfKafka(t *testing.T) {
	kafka := &side{addr: startKafka(t).Addr}
	ours := &side{addr: compat.Start(t, compat.StartStore(t, "127.0.0.1").Settings()...).Addr}
	t.Run("ask", func(t *testing.T) {
		for name, s := range map[string]*side{"Kafka": kafka, "Weir": ours} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				s.t, s.clients = t, map[[2]int16]*kgo.Client{}
				s.prepare()
				s.askAll()
			})
		}
	})
	if t.Failed() {
		return
	}
	for i, want := range kafka.answers {
		if got := ours.answers[i]; got != want {
			t.Errorf("Kafka: %s\n ours: %s", want, got)
		}
	}
}
