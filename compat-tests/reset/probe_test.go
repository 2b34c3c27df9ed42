package reset

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/compat-tests/internal/clients"
)

// auditGroup has no members. In the probe, an administrator sets its offset to the end of the fixtures.
const auditGroup, auditOffset = "audit", 2

var (
	errOnePartition = errors.New(usesOnePartition)
	errRepeats      = errors.New("it has received a record of this test twice")
)

// result has what a probe has observed, by subject.
type result map[string]string

// probe is an ordinary test of an application. It returns what it has observed until its first error.
func (s *suite) probe() (result, error) {
	const written, sent = 1, 2 * probePartitions // a round-robin partitioner distributes these evenly
	if err := s.create(invoices, probePartitions); err != nil {
		return nil, err
	}
	r, topics := result{}, []string{orders, invoices}
	for _, topic := range topics {
		if s.mustRejoin {
			if err := s.await(topic, "positions"); err != nil {
				return r, fmt.Errorf("consumer of %s: %w%s", topic, err, s.consumers[topic].Log())
			}
		}
		ctx := s.patience()
		if err := errors.Join(s.setOffsets(ctx, auditGroup, topic, auditOffset), s.write(ctx, topic, written)); err != nil {
			return r, err
		}
		if err := s.send(topic, sent); err != nil {
			return r, fmt.Errorf("send to %s: %w", topic, err)
		}
	}
	s.mustRejoin = false
	for _, topic := range topics {
		log, err := s.read(topic, map[string]int{orders: 3}[topic]+written*probePartitions+sent)
		if err != nil {
			return r, err
		}
		r["log of "+topic] = s.format(log)
		if own := slices.DeleteFunc(log, func(r clients.Record) bool { return r.Partition == 0 || !s.isOwn(r) }); len(own) == written {
			return r, errOnePartition
		}
		if err := s.probeConsumer(s.patience(), topic, r); err != nil {
			return r, fmt.Errorf("consumer of %s: %w", topic, err)
		}
	}
	ctx := s.patience()
	return r, errors.Join(s.probeTopics(ctx, r), s.probeGroups(ctx, r), s.probeConfigs(ctx, r), s.probeCluster(ctx, r),
		s.probeNewConsumer(ctx, r))
}

func (s *suite) probeConsumer(ctx context.Context, topic string, r result) error {
	defer func() { r["delivered from "+topic] = s.format(s.withoutBuffered(s.received[topic])) }()
	if err := s.consume(ctx, topic); err != nil {
		return err
	}
	// A commit may fail during a rebalance. But once it has succeeded, it must be stored.
	if err := retry(ctx, func() error { return s.consumers[topic].Commit(s.patience()) }); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	if s.client.Share { // an acknowledgement that a poll has sent may still be on its way
		if err := s.await(topic, "caught_up"); err != nil {
			return err
		}
	}
	var group struct {
		Partitions []struct{ Partition, Committed, Lag int }
	}
	err := json.Unmarshal(s.broker.call(s.t, "/groups/describe", fmt.Sprintf(`{"group":%q}`, topic)), &group)
	r["committed in "+topic] = fmt.Sprintf("%+v", group.Partitions)
	err = cmp.Or(err, s.await(topic, "caught_up"), s.receive(ctx, topic, 0))
	for i, record := range s.received[topic] {
		if s.isOwn(record) && slices.Contains(s.received[topic][:i], record) {
			return cmp.Or(err, errRepeats)
		}
	}
	return err
}

// withoutBuffered sorts records by partition, and removes those that were on their way to the application
// during the reset: in each partition, records of other tests before the consumer has returned to offset 0.
func (s *suite) withoutBuffered(received []clients.Record) (records []clients.Record) {
	partitions := map[int32][]clients.Record{}
	for _, r := range received {
		earlier := partitions[r.Partition]
		if r.Offset == 0 && !slices.ContainsFunc(earlier, s.isOwn) {
			earlier = nil
		}
		partitions[r.Partition] = append(earlier, r)
	}
	for _, partition := range slices.Sorted(maps.Keys(partitions)) {
		if s.client.Share { // as in Kafka, a released record comes after later ones
			slices.SortStableFunc(partitions[partition], func(a, b clients.Record) int { return cmp.Compare(a.Offset, b.Offset) })
		}
		if partition < probePartitions || slices.ContainsFunc(partitions[partition], s.isOwn) {
			records = append(records, partitions[partition]...)
		}
	}
	return records
}

func (s *suite) isOwn(r clients.Record) bool { return r.Value == s.value() }

// format leaves out the keys, because kafka-go does not partition by them.
func (s *suite) format(records []clients.Record) string {
	var words []string
	for _, r := range records {
		if s.isOwn(r) {
			r.Value = "probe"
		}
		words = append(words, fmt.Sprintf("%d/%d:%s", r.Partition, r.Offset, r.Value))
	}
	return strings.Join(words, " ")
}

func (s *suite) probeTopics(ctx context.Context, r result) error {
	topics, err := s.listTopics(ctx)
	for name, topic := range topics {
		r["topic "+name] = fmt.Sprintf("%d partitions, %d replicas", len(topic.Partitions), topic.Partitions.NumReplicas())
	}
	return err
}

func (s *suite) probeGroups(ctx context.Context, r result) error {
	groups, listErr := s.admin.ListGroups(ctx)
	r["groups"] = fmt.Sprint(groups.Groups())
	offsets, err := s.admin.FetchOffsets(ctx, auditGroup)
	for _, o := range offsets.Sorted() {
		r[fmt.Sprintf("offset of %s in %s-%d", auditGroup, o.Topic, o.Partition)] = fmt.Sprint(o.At, o.Err)
	}
	return errors.Join(listErr, err)
}

// probeNewConsumer observes where a consumer starts whose offset the administrator has set.
func (s *suite) probeNewConsumer(ctx context.Context, r result) error {
	client := s.newClient(kgo.ClientID("new"), kgo.ConsumerGroup(auditGroup), kgo.ConsumeTopics(orders), kgo.DisableAutoCommit())
	defer client.Close()
	for ctx.Err() == nil {
		for record := range client.PollFetches(ctx).RecordsAll() {
			if record.Partition == 0 {
				r["start of a new consumer"] = fmt.Sprint(record.Offset)
				return nil
			}
		}
	}
	return fmt.Errorf("a new consumer gets no records: %w", ctx.Err())
}

// probeConfigs observes the configs that are neither defaults nor static, which include addresses.
func (s *suite) probeConfigs(ctx context.Context, r result) error {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for kind, names := range map[string][]string{"topic": {orders, invoices}, "group": {orders, invoices, auditGroup}, "broker": {"", "1"}} {
		for _, name := range names {
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: resourceTypes[kind], ResourceName: name})
		}
	}
	response, err := request.RequestWith(ctx, s.tools)
	if err != nil {
		return err
	}
	for _, resource := range response.Resources {
		err = errors.Join(err, kerr.ErrorForCode(resource.ErrorCode))
		for _, c := range resource.Configs {
			if c.Source != kmsg.ConfigSourceDefaultConfig && c.Source != kmsg.ConfigSourceStaticBrokerConfig && c.Value != nil {
				r[fmt.Sprintf("%s of %v %q", c.Name, resource.ResourceType, resource.ResourceName)] = *c.Value
			}
		}
	}
	return err
}

func (s *suite) probeCluster(ctx context.Context, r result) error {
	r["faults"] = string(s.broker.call(s.t, "/faults/list", "{}"))
	r["running brokers"] = fmt.Sprint(strings.Count(string(s.broker.call(s.t, "/brokers/list", "{}")), `"running"`))
	open, err := s.admin.ListTransactions(ctx, nil, []string{"Ongoing"})
	r["open transactions"] = fmt.Sprint(open.TransactionalIDs())
	return err
}

// differences describes where got differs from want. After an error, got is not complete.
func differences(got, want result, isComplete bool) (lines []string) {
	subjects := result{}
	maps.Copy(subjects, got)
	if isComplete {
		maps.Copy(subjects, want)
	}
	for _, subject := range slices.Sorted(maps.Keys(subjects)) {
		if got[subject] != want[subject] {
			lines = append(lines, fmt.Sprintf("%s:\n   got %s\n  want %s", subject, got[subject], want[subject]))
		}
	}
	return lines
}
