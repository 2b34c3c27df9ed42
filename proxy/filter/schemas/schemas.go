package schemas

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
	"weir/proxy/filter"
	"weir/schema/lookup"
	"weir/schema/remote"
	"weir/schema/validate"
)

// Config configures the filter.
type Config struct {
	Registry remote.Config `yaml:"-"`
	Topics   []string      `yaml:"topics"` // names, where * matches any characters
	// The strategies for keys and values, such as TopicNameStrategy. If both are empty, values
	// have this strategy.
	Key   string `yaml:"key"`
	Value string `yaml:"value"`
}

// patience is how long a request waits for the schema registry. The producer sends the records
// again after an error, and the answer has often arrived by then.
const patience = 2 * time.Second

// maxSet limits the size of messages from clients before Kafka 0.11.
const maxSet = 4 << 20

// Filter checks the schema ids in records.
type Filter struct {
	topics   []string
	rule     validate.Rule // without a topic
	registry *lookup.Registry
	ids      filter.TopicIDs
	matches  atomic.Int64
}

// New returns a filter that asks the registry of c.
func New(c Config) (*Filter, error) {
	if len(c.Registry.URLs) == 0 {
		return nil, errors.New("no registry is configured: set its URL, such as http://registry:8081")
	}
	if err := c.Registry.Check(); err != nil {
		return nil, err
	}
	if len(c.Topics) == 0 {
		return nil, errors.New(`no topics are configured: use "*" for all`)
	}
	for _, p := range c.Topics {
		if err := filter.CheckPattern(p); err != nil {
			return nil, fmt.Errorf("topics: %q: %w", p, err)
		}
	}
	f := &Filter{topics: c.Topics, registry: lookup.New(c.Registry)}
	var err error
	if c.Key != "" {
		f.rule.Key, err = parseStrategy(c.Key)
	}
	if err == nil && (c.Value != "" || c.Key == "") {
		f.rule.Value, err = parseStrategy(c.Value)
	}
	return f, err
}

func parseStrategy(name string) (validate.Strategy, error) {
	s, ok := validate.ParseStrategy(name)
	if !ok {
		return s, fmt.Errorf("unknown strategy %q: want TopicNameStrategy, RecordNameStrategy or "+
			"TopicRecordNameStrategy", name)
	}
	return s, nil
}

// Metrics implements filter.Metered.
func (f *Filter) Metrics(add func(filter.Metric)) {
	add(filter.RuleMatches("schemas", 1, f.matches.Load()))
}

// Hooks implements filter.Filter.
func (f *Filter) Hooks() []filter.Hook {
	h := filter.OnRequest(f.checkProduce)
	h.Response = filter.OnResponse(filter.AddRefusals).Response
	h.Start = f.ignores
	h.Until = 1 // a request of which only the start was read has no refused records
	return []filter.Hook{h}
}

// ignores reports whether a Produce request with one topic can pass without being decoded.
func (f *Filter) ignores(x *filter.Exchange, s *protocol.ProduceStart) bool {
	if s.Topics == 0 {
		return true
	}
	name := string(s.Topic)
	if s.TopicID != [16]byte{} {
		name = f.ids.Name(s.TopicID)
	}
	_, matches := x.MatchTopic(f.topics, name)
	return name != "" && !matches
}

// checkProduce removes the partitions with refused records from a request. If no other partition is
// left, it answers the request. The hook for the response adds the refusals.
func (f *Filter) checkProduce(x *filter.Exchange, q *kmsg.ProduceRequest) (kmsg.Response, error) {
	if err := f.ids.Resolve(x, q); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(x.Context, patience)
	defer cancel()
	return filter.RefusePartitions(x, q, func(
		t *kmsg.ProduceRequestTopic, p *kmsg.ProduceRequestTopicPartition,
	) (*kmsg.ProduceResponseTopicPartition, error) {
		rule := f.rule
		rule.Topic = t.Topic
		if rule.Topic == "" {
			rule.Topic = f.ids.Name(t.TopicID)
		}
		// Subjects are named after the topic as the rule spells it, with or without a tenant's prefix.
		if rule.Topic, _ = x.MatchTopic(f.topics, rule.Topic); rule.Topic == "" {
			return nil, nil // the cluster refuses a topic without a name
		}
		f.matches.Add(1)
		return f.checkRecords(ctx, x, q.Version, p.Records, rule)
	})
}

// checkRecords returns the result for a partition whose records are refused, or nil. The error
// closes the connection.
func (f *Filter) checkRecords(
	ctx context.Context, x *filter.Exchange, version int16, records []byte, rule validate.Rule,
) (*kmsg.ProduceResponseTopicPartition, error) {
	result := kmsg.NewProduceResponseTopicPartition()
	result.BaseOffset = -1
	if version < 3 && messageset.IsSet(records) { // only batches can be checked
		batch, refused := messageset.ToBatch(records, &record.Options{MaxMessageBytes: maxSet})
		if refused != nil {
			result.ErrorCode = int16(refused.Code)
			result.ErrorMessage = kmsg.StringPtr(refused.Error())
			return &result, nil
		}
		records = batch
	}
	found := validate.Check(records, rule, f.registry.FindSchema)
	var failure error
	if !found.IsFinal() {
		if x.Flush != nil {
			if err := x.Flush(); err != nil { // earlier requests must not wait for the registry
				return nil, err
			}
		}
		found, failure = f.registry.CheckRecords(ctx, records, rule)
	}
	switch {
	case failure != nil:
		// As brokers do when they cannot verify a transaction: producers try again.
		result.ErrorCode = int16(protocol.NotEnoughReplicas)
		result.ErrorMessage = kmsg.StringPtr(failure.Error())
	case len(found.Refused) > 0:
		result.ErrorCode = int16(protocol.InvalidRecord)
		result.ErrorMessage = kmsg.StringPtr(found.Message())
		for _, r := range found.Refused {
			e := kmsg.NewProduceResponseTopicPartitionErrorRecord()
			e.RelativeOffset = r.Index
			e.ErrorMessage = kmsg.StringPtr(r.Message)
			result.ErrorRecords = append(result.ErrorRecords, e)
		}
	default:
		return nil, nil
	}
	return &result, nil
}
