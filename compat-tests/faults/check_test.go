package faults

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sick describes what is still wrong in a cluster after a fault, or returns "". In a healthy
// cluster, each broker lists all brokers, and for each partition the preferred leader and all
// replicas in sync.
func sick(client *kgo.Client) string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	for id := int32(1); id <= brokers; id++ {
		request := kmsg.NewPtrMetadataRequest()
		response, err := client.Broker(int(id)).Request(ctx, request)
		if err != nil {
			return fmt.Sprintf("broker %d: %v", id, err)
		}
		metadata := response.(*kmsg.MetadataResponse)
		if len(metadata.Brokers) != brokers {
			return fmt.Sprintf("broker %d lists %d brokers", id, len(metadata.Brokers))
		}
		for _, topic := range metadata.Topics {
			for _, p := range topic.Partitions {
				if len(p.ISR) != brokers || p.Leader != p.Replicas[0] || p.ErrorCode != 0 {
					return fmt.Sprintf("in the metadata of broker %d, %s-%d has leader %d, replicas %v, ISR %v and error %v", id, *topic.Topic, p.Partition, p.Leader, p.Replicas, p.ISR, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		}
	}
	return ""
}

// missingVotes describes a quorum in which not all brokers are voters with the whole log, or returns
// "".
func missingVotes(client *kgo.Client) string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	response, err := request.RequestWith(ctx, client.Broker(1))
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return fmt.Sprintf("describe the quorum: %v", err)
	}
	quorum := response.Topics[0].Partitions[0]
	const inFlight = 10 // entries, because the metadata changes all the time
	for _, voter := range quorum.CurrentVoters {
		if voter.LogEndOffset < 0 || voter.LogEndOffset < quorum.HighWatermark-inFlight {
			return fmt.Sprintf("voter %d has %d of %d entries", voter.ReplicaID, voter.LogEndOffset, quorum.HighWatermark)
		}
	}
	if len(quorum.CurrentVoters) != brokers {
		return fmt.Sprintf("the quorum has %d voters", len(quorum.CurrentVoters))
	}
	return ""
}

// readAll reads all partitions of some topics to the end. The time for that grows with the length of
// the run, so only the time without records is limited.
func readAll(t testing.TB, seeds []string, into map[place]string, isolation kgo.IsolationLevel, topics ...string) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stalled := time.AfterFunc(settleWithin, cancel)
	defer stalled.Stop()
	client, err := kgo.NewClient(common(seeds, kgo.ConsumeTopics(topics...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords())...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	left := map[place]int64{}
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topics...)
	if err != nil || ends.Error() != nil {
		t.Fatal(err, ends.Error())
	}
	ends.Each(func(o kadm.ListedOffset) {
		if o.Offset > 0 {
			left[place{topic: o.Topic, partition: o.Partition}] = o.Offset
		}
	})
	for len(left) > 0 {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("cannot read all partitions; still missing, by end offset: %v", left)
		}
		if fetches.NumRecords() > 0 {
			stalled.Reset(settleWithin)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				into[place{r.Topic, r.Partition, r.Offset}] = string(r.Value)
			}
			if at := (place{topic: r.Topic, partition: r.Partition}); r.Offset+1 >= left[at] {
				delete(left, at)
			}
		})
	}
}

// check checks that each acknowledged record is at its acknowledged offset, and that the records of
// each producer are there once and in order.
func (j *journal) check(t testing.TB, records map[place]string) {
	t.Helper()
	j.mu.Lock()
	defer j.mu.Unlock()
	lost, twice, order := few{t: t, what: "acknowledged, but lost"}, few{t: t, what: "duplicated"}, few{t: t, what: "out of order"}
	for value, at := range j.acked {
		if records[at] != value {
			lost.add(at, value, "replaced by", records[at])
		}
	}
	var log []place
	for at := range records {
		if at.topic == j.topic {
			log = append(log, at)
		}
	}
	slices.SortFunc(log, func(a, b place) int { return int(a.offset - b.offset) })
	seen, newest := map[string]place{}, map[string]int{}
	for _, at := range log {
		value := records[at]
		if before, ok := seen[value]; ok {
			twice.add(before, at, value)
		}
		seen[value] = at
		var name string
		var n int
		if _, err := fmt.Sscan(value, &name, &n); err != nil {
			t.Errorf("%v: no producer sent this record: %q", at, value)
			continue
		}
		name += fmt.Sprint(" ", at.partition)
		if before, ok := newest[name]; ok && n <= before {
			order.add(at, value, "after", before)
		}
		newest[name] = n
	}
	lost.end()
	twice.end()
	order.end()
	for reason, n := range j.refused {
		t.Errorf("%d records failed with an error that the client should have retried: %s", n, reason)
	}
	t.Logf("%d records were sent and %d acknowledged; the topic contains %d", j.sent, len(j.acked), len(log))
}

// checkReplicas reads each partition from each broker, and checks that the replicas are equal. Each
// broker compacts its logs by itself, so for compacted topics it only compares records that both
// replicas have.
func checkReplicas(t testing.TB, client *kgo.Client) {
	t.Helper()
	topics, err := kadm.NewClient(client).ListTopicsWithInternal(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	different := few{t: t, what: "replicas differ"}
	for _, topic := range topics {
		for p := range topic.Partitions {
			var first *log
			replicas := topic.Partitions[p].Replicas
			for _, id := range replicas {
				var upTo int64
				if first != nil {
					upTo = first.end
				}
				l, err := replica(t.Context(), client, int(id), topic, p, upTo)
				if err != nil {
					t.Errorf("%s-%d on broker %d: %v", topic.Topic, p, id, err)
					break
				}
				total += len(l.records)
				if first == nil {
					first = l
				} else if why := first.differs(l, topic.IsInternal); why != "" {
					different.add(topic.Topic, p, "on brokers", replicas[0], id, why)
				}
			}
		}
	}
	different.end()
	t.Logf("compared %d records of all replicas", total)
}

// log is a replica of a partition: its records by offset, with the leader epoch and the producer of
// their batch. Timestamps are not compared, because compaction changes them.
type log struct {
	end     int64
	records map[int64]string
}

func (l *log) add(b []byte) error {
	for len(b) > 0 {
		var batch kmsg.RecordBatch
		if err := batch.ReadFrom(b); err != nil {
			return err
		}
		b = b[12+batch.Length:]
		l.end = batch.FirstOffset + int64(batch.LastOffsetDelta) + 1
		head := fmt.Sprint(batch.PartitionLeaderEpoch, batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence, " ")
		for rest := batch.Records; len(rest) > 0; {
			n, size := binary.Varint(rest)
			if size <= 0 || n < 0 || n > int64(len(rest)-size) {
				return fmt.Errorf("invalid size of a record: %d bytes, with %d bytes left in the batch", n, len(rest))
			}
			var r kmsg.Record
			if err := r.ReadFrom(rest[:size+int(n)]); err != nil {
				return err
			}
			l.records[batch.FirstOffset+int64(r.OffsetDelta)] = fmt.Sprintf("%s%s=%s", head, r.Key, r.Value)
			rest = rest[size+int(n):]
		}
	}
	return nil
}

// differs describes the first difference between two replicas, up to the end of l, or returns "".
func (l *log) differs(other *log, compacted bool) string {
	for offset, a := range l.records {
		if b, ok := other.records[offset]; ok && a != b || !ok && !compacted {
			return fmt.Sprintf("have different records at offset %d: %q and %q", offset, a, b)
		}
	}
	return ""
}

// replica reads a broker's replica up to the high watermark, and at least up to the offset upTo. A
// follower learns the high watermark later than its leader.
func replica(ctx context.Context, client *kgo.Client, broker int, topic kadm.TopicDetail, partition int32, upTo int64) (*log, error) {
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	l := &log{records: map[int64]string{}}
	for {
		request := kmsg.NewPtrFetchRequest()
		request.ReplicaID, request.MaxBytes, request.SessionEpoch = -1, 8<<20, -1
		of := kmsg.NewFetchRequestTopic()
		of.Topic, of.TopicID = topic.Topic, topic.ID
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = partition, l.end, 8<<20
		of.Partitions = append(of.Partitions, part)
		request.Topics = append(request.Topics, of)
		response, err := client.Broker(broker).Request(ctx, request)
		if err != nil {
			return nil, err
		}
		fetched := response.(*kmsg.FetchResponse)
		if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
			return nil, err
		}
		got := fetched.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
			return nil, err
		}
		if len(got.RecordBatches) == 0 {
			if l.end == got.HighWatermark && l.end >= upTo {
				return l, nil
			}
			// As in Kafka, a response is empty if tiered storage takes longer than
			// remote.fetch.max.wait.ms. Or the follower has yet to learn the high watermark.
			select {
			case <-time.After(50 * time.Millisecond):
			case <-ctx.Done():
				return nil, fmt.Errorf("the broker returns no records at offset %d, with the high watermark %d", l.end, got.HighWatermark)
			}
			continue
		}
		if err := l.add(got.RecordBatches); err != nil {
			return nil, err
		}
	}
}
