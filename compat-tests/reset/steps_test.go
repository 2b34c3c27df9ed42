package reset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/compat-tests/internal/clients"
)

// stepLimit ends the waits of a generated test, which may have broken its own clients.
const stepLimit = 6 * time.Second

// step runs a step of a generated test. An error is the failure of that test, not of the suite.
func (s *suite) step(step string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), stepLimit)
	defer cancel()
	words := strings.Fields(step)
	name, last := words[1], words[len(words)-1]
	n, _ := strconv.Atoi(last) // 0 for the steps without a number
	switch words[0] {
	case "create": // TOPIC PARTITIONS
		return s.create(name, n)
	case "delete": // TOPIC
		_, err := s.admin.DeleteTopic(ctx, name)
		if name != scratch {
			s.deleted, s.deletedAt = name, time.Now()
		}
		return err
	case "grow": // TOPIC PARTITIONS
		results, err := s.admin.UpdatePartitions(ctx, n, name)
		return cmp.Or(err, results.Error())
	case "config": // topic|group|broker NAME KEY=VALUE
		key, value, _ := strings.Cut(last, "=")
		return s.setConfig(ctx, name, words[2], key, &value)
	case "offsets": // GROUP TOPIC OFFSET
		return s.setOffsets(ctx, name, words[2], int64(n))
	case "rewind": // TOPIC OFFSET
		return s.control("/groups/rewind", `{"group":%q,"topic":%[1]q,"offset":%d}`, name, n)
	case "write": // TOPIC RECORDS
		return s.write(ctx, name, n)
	case "send": // TOPIC RECORDS
		return s.send(name, n)
	case "consume": // TOPIC
		return s.consume(ctx, name)
	case "commit": // TOPIC
		return s.consumers[name].Commit(s.patience())
	case "transaction": // TOPIC
		return s.openTransaction(ctx, name)
	case "move": // TOPIC PARTITION
		return s.control("/leaders/move", `{"topic":%q,"partition":%d}`, name, n)
	case "restart", "crash", "stop": // BROKER of BROKERS
		return s.control("/brokers/"+strings.Replace(words[0], "crash", "restart", 1), `{"broker":%s,"crash":%t}`, name, words[0] == "crash")
	case "fault": // NAME
		return s.control("/faults/add", `{%s,"times":-1}`, faults[name])
	case "pause": // DURATION
		duration, err := time.ParseDuration(name)
		time.Sleep(duration) // the clients may or may not notice the last step; both must work
		return err
	}
	s.t.Fatalf("unknown step %q", step)
	return nil
}

func (s *suite) control(operation, format string, args ...any) error {
	_, err := s.broker.try(operation, fmt.Sprintf(format, args...))
	return err
}

func (s *suite) create(topic string, partitions int) error {
	err := s.control("/topics/create", `{"topic":%q,"partitions":%d}`, topic, partitions)
	if topic != scratch {
		s.connect(topic)
	}
	return err
}

// setConfig sets a config, or deletes it if value is nil.
func (s *suite) setConfig(ctx context.Context, kind, name, key string, value *string) error {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value}
	if value == nil {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: resourceTypes[kind], ResourceName: strings.TrimPrefix(name, "all"),
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}
	response, err := request.RequestWith(ctx, s.tools)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

var resourceTypes = map[string]kmsg.ConfigResourceType{
	"topic": kmsg.ConfigResourceTypeTopic, "broker": kmsg.ConfigResourceTypeBroker, "group": kmsg.ConfigResourceTypeGroupConfig,
}

// setOffsets commits an offset for the first partition as an administrator.
func (s *suite) setOffsets(ctx context.Context, group, topic string, offset int64) error {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, 0) // the leader epoch of a program that sets none
	return retry(ctx, func() error { return s.admin.CommitAllOffsets(ctx, group, offsets) })
}

// write writes n records to each partition through the control API.
func (s *suite) write(ctx context.Context, topic string, n int) error {
	var topics kadm.TopicDetails
	if err := retry(ctx, func() (err error) {
		topics, err = s.listTopics(ctx, topic)
		return cmp.Or(err, topics.Error())
	}); err != nil {
		return err
	}
	var records []string
	for partition := range len(topics[topic].Partitions) {
		records = append(records, slices.Repeat([]string{fmt.Sprintf(`{"partition":%d,"key":"k","value":%q}`, partition, s.value())}, n)...)
	}
	return s.control("/records/write", `{"topic":%q,"records":[%s]}`, topic, strings.Join(records, ","))
}

// send sends n records with the producer under test. It starts only now, because a new one could otherwise see
// the partitions of an auto-created topic too.
func (s *suite) send(topic string, n int) (err error) {
	if s.producer == nil {
		if s.producer, err = s.client.Producer(s.t, clients.Target{Bootstrap: s.broker.Address}); err != nil {
			s.producer = nil
			return err
		}
	}
	var records []clients.Record
	for i := range n {
		records = append(records, clients.Record{Key: fmt.Sprint("key-", i*i), Value: s.value()})
	}
	err = s.producer.Send(s.patience(), topic, records...)
	if s.client.Name == "kafka-go" {
		time.Sleep(200 * time.Millisecond) // with acks=0, its requests are still on their way, and none may overlap a reset
	}
	return err
}

// openTransaction leaves records and an offset in an open transaction.
func (s *suite) openTransaction(ctx context.Context, topic string) error {
	id := "open-" + topic
	client := s.newClient(kgo.ClientID("transactional"), kgo.TransactionalID(id))
	defer client.Close()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	record := &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte(s.value())}
	if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
		return err
	}
	commit := kmsg.NewPtrTxnOffsetCommitRequest()
	commit.TransactionalID, commit.Group, commit.ProducerID, commit.ProducerEpoch = id, auditGroup, record.ProducerID, record.ProducerEpoch
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}}}}
	topics, err := s.listTopics(ctx, topic)
	commit.Topics[0].TopicID = topics[topic].ID
	response, commitErr := commit.RequestWith(ctx, client)
	if err = errors.Join(err, commitErr); err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

// retry repeats a call until it succeeds, and returns its last error before ctx has ended.
func retry(ctx context.Context, call func() error) error {
	for err := call(); err != nil; {
		select {
		case <-ctx.Done():
			return err
		case <-time.After(100 * time.Millisecond):
		}
		if next := call(); next == nil || ctx.Err() == nil {
			err = next
		}
	}
	return nil
}
