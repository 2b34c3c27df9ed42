package controller

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// createPartitions handles CreatePartitions. It decides each topic on its own, and the changes of
// all that succeed form one batch.
func (c *Controller) createPartitions(
	in Input, q *kmsg.CreatePartitionsRequest,
) (kmsg.Response, []Record) {
	response := q.ResponseKind().(*kmsg.CreatePartitionsResponse)
	count := map[string]int{}
	for i := range q.Topics {
		count[q.Topics[i].Topic]++
	}
	whole := outcome{}
	if countAdditional(in.Image, q, count) > MaxRecordsPerUserOp {
		whole = tooManyMore
	}
	var records []Record
	var outcomes []outcome
	for i := range q.Topics {
		t := &q.Topics[i]
		var o outcome
		if count[t.Topic] > 1 {
			o = outcome{protocol.InvalidRequest, "Duplicate topic name."}
		} else if !whole.failed() {
			var more []*PartitionRecord
			more, o = c.addPartitions(in, t)
			for _, record := range more {
				record.LeaderEpoch = firstEpochOf(in.Image.Topic(t.Topic))
				records = append(records, record)
			}
		}
		outcomes = append(outcomes, o)
	}
	answered := map[string]bool{}
	for i := range q.Topics {
		t := &q.Topics[i]
		if answered[t.Topic] {
			continue
		}
		answered[t.Topic] = true
		o := outcomes[i]
		if whole.failed() && count[t.Topic] == 1 {
			o = whole
		}
		topic := kmsg.NewCreatePartitionsResponseTopic()
		topic.Topic = clone(t.Topic)
		topic.ErrorCode = int16(o.code)
		topic.ErrorMessage = o.messageOrNil()
		response.Topics = append(response.Topics, topic)
	}
	if q.ValidateOnly || whole.failed() {
		return response, nil
	}
	return response, records
}

// countAdditional returns the number of partitions that a request adds, before any other check.
func countAdditional(m *Image, q *kmsg.CreatePartitionsRequest, count map[string]int) int64 {
	total := int64(0)
	for i := range q.Topics {
		t := m.Topic(q.Topics[i].Topic)
		if t == nil || count[q.Topics[i].Topic] > 1 {
			continue
		}
		if n := int64(q.Topics[i].Count) - int64(len(t.Partitions)); n > 0 {
			total += n
		}
	}
	return total
}

func (c *Controller) addPartitions(
	in Input, q *kmsg.CreatePartitionsRequestTopic,
) ([]*PartitionRecord, outcome) {
	topic := in.Image.Topic(q.Topic)
	if topic == nil {
		return nil, outcome{code: protocol.UnknownTopicOrPartition}
	}
	have := len(topic.Partitions)
	more := int(q.Count) - have
	switch n := strconv.Itoa(have); {
	case more == 0:
		return nil, outcome{protocol.InvalidPartitions, "Topic already has " + n + " partition(s)."}
	case more < 0:
		return nil, outcome{protocol.InvalidPartitions,
			"The topic " + clone(q.Topic) + " currently has " + n + " partition(s); " +
				strconv.Itoa(int(q.Count)) + " would not be an increase."}
	case have == 0:
		return nil, outcome{
			protocol.UnknownServerError,
			"Invalid state: topic " + topic.Name + " appears to have no partitions.",
		}
	}
	factor := len(topic.Partitions[0].Replicas)
	if q.Assignment != nil && len(q.Assignment) != more {
		return nil, outcome{protocol.InvalidReplicaAssignment,
			"Attempted to add " + strconv.Itoa(more) + " additional partition(s), but only " +
				strconv.Itoa(len(q.Assignment)) + " assignment(s) were specified."}
	}
	if o := in.allowance.charge(more); o.failed() {
		return nil, o
	}
	if q.Assignment == nil {
		records, o := placeNew(in, newPlacer(in), topic.ID, have, more, factor)
		if was, _ := in.Image.removedTopic(topic.Name); was.id == topic.ID {
			was.keepLeaders(in.Image, records)
		}
		return records, o
	}
	var records []*PartitionRecord
	for i, assignment := range q.Assignment {
		if o := in.Image.checkAssignment(assignment.Replicas, factor); o.failed() {
			return nil, o
		}
		isr := in.Image.activeOf(assignment.Replicas)
		if len(isr) == 0 {
			return nil, assignmentDown(strconv.Itoa(have + i))
		}
		records = append(records,
			in.Image.newPartition(topic.ID, int32(have+i), slices.Clone(assignment.Replicas), slices.Clone(isr)))
	}
	return records, outcome{}
}
