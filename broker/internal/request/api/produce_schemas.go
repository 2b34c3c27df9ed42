package api

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
	"weir/schema"
	"weir/schema/validate"
)

// SchemaRegistry knows which schemas have an id.
type SchemaRegistry interface {
	// FindSchema returns what is known of an id, without waiting: see validate.Find.
	FindSchema(id schema.ID) (s *validate.Schema, isRecent bool)
	// CheckRecords is like validate.Check, and asks the registry for unknown ids.
	CheckRecords(ctx context.Context, records []byte, r validate.Rule) (validate.Result, error)
}

// registryPatience is how long a Produce request waits for the schema registry. The next requests
// of the connection wait too. The producer sends the records again after an error, and the answer
// has often arrived by then.
const registryPatience = 2 * time.Second

// schemaCheck is the check of the schema ids in the records of one partition.
type schemaCheck struct {
	topic, part int // the indexes of topic and partition in the request
	rule        validate.Rule
	result      validate.Result
	code        protocol.Code // if the records are refused
	message     string
}

// checkSchemas checks the schema ids in the records of all topics whose settings require that.
func (o *produceOp) checkSchemas(q *kmsg.ProduceRequest) {
	img := o.s.Image()
	for i := range q.Topics {
		topic := o.topics[i].topic
		if o.topics[i].code != protocol.None {
			continue
		}
		rule := validate.RuleOf(topic.Name, img.Config(controller.TopicConfig, topic.Name))
		if !rule.Checks() {
			continue
		}
		for j := range q.Topics[i].Partitions {
			partition := &q.Topics[i].Partitions[j]
			if !leads(o.s.NodeID, topic, partition.Partition) {
				continue // the append will fail
			}
			check := schemaCheck{topic: i, part: j, rule: rule}
			if o.s.Schemas == nil {
				check.code = protocol.InvalidConfig
				check.message = "The topic requires schema ids, but the broker has no schema registry " +
					"configured: set confluent.schema.registry.url"
			} else if verr := convertForCheck(q.Version, partition); verr != nil {
				check.code, check.message = verr.Code, verr.Message
			} else {
				check.setResult(validate.Check(partition.Records, rule, o.s.Schemas.FindSchema))
			}
			o.schemaChecks = append(o.schemaChecks, check)
		}
	}
}

// maxCheckedSet limits the size of a message from a client before Kafka 0.11 whose schema ids are
// checked. The broker converts these messages before it knows whether their log takes them.
const maxCheckedSet = 4 << 20

// convertForCheck replaces a message set with a batch, because only batches can be checked. Since
// version 3, a Produce request may not contain message sets.
func convertForCheck(version int16, p *kmsg.ProduceRequestTopicPartition) *record.Error {
	if version >= 3 || !messageset.IsSet(p.Records) {
		return nil
	}
	batch, verr := messageset.ToBatch(p.Records, &record.Options{MaxMessageBytes: maxCheckedSet})
	if verr == nil {
		p.Records = batch
	}
	return verr
}

// leads reports whether a broker is the leader of a partition.
func leads(broker int32, t *controller.Topic, partition int32) bool {
	return partition >= 0 && int(partition) < len(t.Partitions) &&
		t.Partitions[partition].Leader == broker
}

func (c *schemaCheck) setResult(r validate.Result) {
	c.result = r
	if len(r.Refused) > 0 {
		c.code = protocol.InvalidRecord
		c.message = r.Message()
	}
}

// needsRegistry reports whether the schema registry has to be asked.
func (o *produceOp) needsRegistry() bool {
	return slices.ContainsFunc(o.schemaChecks, func(c schemaCheck) bool {
		return !c.result.IsFinal()
	})
}

// waitForRegistry repeats the checks for which the schema registry has to be asked. Without an
// answer, the records get an error after which the producer tries again.
func (o *produceOp) waitForRegistry(q *kmsg.ProduceRequest) {
	ctx, cancel := context.WithTimeout(context.Background(), registryPatience)
	defer cancel()
	for i := range o.schemaChecks {
		c := &o.schemaChecks[i]
		if c.result.IsFinal() {
			continue
		}
		records := q.Topics[c.topic].Partitions[c.part].Records
		result, err := o.s.Schemas.CheckRecords(ctx, records, c.rule)
		c.setResult(result)
		if err != nil {
			c.code = protocol.NotEnoughReplicas // as for unverified transactions
			c.message = err.Error()
		}
	}
}

// schemaRefusal returns why the records of a partition are refused, by the indexes of the partition
// in the request.
func (o *produceOp) schemaRefusal(topic, part int) (protocol.Code, string, []record.RecordError) {
	for i := range o.schemaChecks {
		if c := &o.schemaChecks[i]; c.topic == topic && c.part == part {
			return c.code, c.message, c.result.Refused
		}
	}
	return protocol.None, "", nil
}
