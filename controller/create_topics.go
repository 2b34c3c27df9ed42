package controller

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// createTopics handles CreateTopics. It decides each topic on its own, and the records of all that
// succeed form one batch.
func (c *Controller) createTopics(in Input, q *kmsg.CreateTopicsRequest) (kmsg.Response, []Record) {
	w := topicCreation{controller: c, input: in, request: q, outcomes: map[string]outcome{}}
	response := q.ResponseKind().(*kmsg.CreateTopicsResponse)
	unique := w.uniqueTopics()
	whole := outcome{}
	if c.totalPartitions(q, unique) > MaxRecordsPerUserOp {
		whole = tooManyNew
	}
	for _, topic := range unique {
		if whole.failed() {
			break
		}
		w.createTopic(topic)
		if len(w.records) > MaxRecordsPerUserOp {
			whole = tooManyRecords
		}
	}
	answered := map[string]bool{}
	for i := range q.Topics {
		name := q.Topics[i].Topic
		if answered[name] {
			continue
		}
		answered[name] = true
		o := w.outcomes[name]
		if whole.failed() && !w.refused[name] {
			o = whole
		}
		if o.failed() {
			response.Topics = append(response.Topics, failedTopic(name, o))
		} else {
			response.Topics = append(response.Topics, w.created[name])
		}
	}
	if q.ValidateOnly || whole.failed() {
		return response, nil
	}
	return response, w.records
}

func failedTopic(name string, o outcome) kmsg.CreateTopicsResponseTopic {
	t := kmsg.NewCreateTopicsResponseTopic()
	t.Topic = clone(name)
	t.ErrorCode = int16(o.code)
	t.ErrorMessage = o.messageOrNil()
	t.NumPartitions, t.ReplicationFactor = -1, -1
	return t
}

// topicCreation is the state of one CreateTopics request.
type topicCreation struct {
	controller *Controller
	input      Input
	request    *kmsg.CreateTopicsRequest
	outcomes   map[string]outcome
	refused    map[string]bool // errors that are known before the request is checked as a whole
	created    map[string]kmsg.CreateTopicsResponseTopic
	records    []Record
}

// uniqueTopics returns the topics whose names are valid and occur once, and refuses the others.
func (w *topicCreation) uniqueTopics() []*kmsg.CreateTopicsRequestTopic {
	w.refused, w.created = map[string]bool{}, map[string]kmsg.CreateTopicsResponseTopic{}
	count := map[string]int{}
	for i := range w.request.Topics {
		count[w.request.Topics[i].Topic]++
	}
	var unique []*kmsg.CreateTopicsRequestTopic
	for i := range w.request.Topics {
		t := &w.request.Topics[i]
		switch {
		case count[t.Topic] > 1:
			w.refused[t.Topic] = true
			w.outcomes[t.Topic] = outcome{protocol.InvalidRequest, "Duplicate topic name."}
		case t.Topic == metadataTopic:
			w.refused[t.Topic] = true
			w.outcomes[t.Topic] = outcome{
				protocol.InvalidRequest,
				"Creation of internal topic " + metadataTopic + " is prohibited.",
			}
		default:
			unique = append(unique, t)
		}
	}
	return unique
}

// totalPartitions returns the number of partitions in a request, before any other check.
func (c *Controller) totalPartitions(
	q *kmsg.CreateTopicsRequest, topics []*kmsg.CreateTopicsRequestTopic,
) int64 {
	total := int64(0)
	for _, t := range topics {
		switch {
		case len(t.ReplicaAssignment) > 0:
			total += int64(len(t.ReplicaAssignment))
		case t.NumPartitions == -1:
			total += int64(c.cfg.NumPartitions)
		case t.NumPartitions > 0:
			total += int64(t.NumPartitions)
		}
	}
	return total
}

func (w *topicCreation) createTopic(t *kmsg.CreateTopicsRequestTopic) {
	o := w.checkName(t.Topic)
	configs := map[string]string{}
	if !o.failed() {
		configs, o = w.checkConfigs(t)
	}
	var partitions []*PartitionRecord
	var was removedTopic
	if !o.failed() {
		was = w.identity(t.Topic)
		partitions, o = w.placePartitions(t, was.id)
	}
	if !o.failed() && len(t.ReplicaAssignment) == 0 {
		was.keepLeaders(w.input.Image, partitions)
	}
	if !o.failed() {
		o = w.input.allowance.charge(len(partitions))
	}
	w.outcomes[t.Topic] = o
	if o.failed() {
		return
	}
	name := clone(t.Topic)
	w.records = append(w.records, &TopicRecord{Name: name, TopicID: was.id})
	// Settings follow the topic's record and precede its partitions, in the order of the request.
	for _, s := range t.Configs {
		if v, ok := configs[s.Name]; ok {
			delete(configs, s.Name)
			v = clone(v)
			w.records = append(w.records, &ConfigRecord{
				ResourceType: TopicConfig,
				ResourceName: name,
				Name:         clone(s.Name),
				Value:        &v,
			})
		}
	}
	for _, record := range partitions {
		w.records = append(w.records, record)
	}
	w.created[t.Topic] = w.createdResponse(t, was.id, partitions)
}

func (w *topicCreation) checkName(name string) outcome {
	if w.input.Image.Topic(name) != nil {
		return outcome{protocol.TopicAlreadyExists, "Topic '" + name + "' already exists."}
	}
	if o := checkTopicName(name); o.failed() {
		return o
	}
	if !mayCollide(name) {
		return outcome{}
	}
	if other, ok := w.input.Image.folded.get(foldName(name)); ok {
		return outcome{
			protocol.InvalidTopicException,
			"Topic '" + name + "' collides with existing topic: " + other,
		}
	}
	return outcome{}
}

// checkConfigs collects and validates the settings of a new topic.
func (w *topicCreation) checkConfigs(
	t *kmsg.CreateTopicsRequestTopic,
) (map[string]string, outcome) {
	set := map[string]string{}
	var null []string
	for _, s := range t.Configs {
		if o := checkLength(s.Value); o.failed() {
			return nil, o
		}
		if isFixed(TopicConfig, s.Name) {
			return nil, fixedSetting(s.Name)
		}
		if s.Value != nil {
			set[s.Name] = *s.Value
			continue
		}
		null = append(null, s.Name)
	}
	if len(null) > 0 {
		return nil, outcome{
			protocol.InvalidConfig, "Null value not supported for topic configs: " + strings.Join(null, ","),
		}
	}
	if len(set) == 0 {
		return set, outcome{}
	}
	return set, settingOutcome(w.controller.topicLayers(w.input.Image, set).CheckTopicSet())
}

// placePartitions creates the partitions of a new topic, with the replicas that the user chose or
// with the best placement.
func (w *topicCreation) placePartitions(
	t *kmsg.CreateTopicsRequestTopic, id protocol.UUID,
) ([]*PartitionRecord, outcome) {
	switch {
	case len(t.ReplicaAssignment) > 0:
		return w.placeAssigned(t, id)
	case t.ReplicationFactor < -1 || t.ReplicationFactor == 0:
		return nil, outcome{
			protocol.InvalidReplicationFactor,
			"Replication factor must be larger than 0, or -1 to use the default value.",
		}
	case t.NumPartitions < -1 || t.NumPartitions == 0:
		return nil, outcome{
			protocol.InvalidPartitions,
			"Number of partitions was set to an invalid non-positive value.",
		}
	}
	n, factor := int(t.NumPartitions), int(t.ReplicationFactor)
	if n == -1 {
		n = int(w.controller.cfg.NumPartitions)
	}
	if factor == -1 {
		factor = int(w.controller.cfg.DefaultReplicationFactor)
	}
	return placeNew(w.input, newPlacer(w.input), id, 0, n, factor)
}

// placeNew creates n partitions, starting with id first.
func placeNew(
	in Input, p *placer, topic protocol.UUID, first, n, factor int,
) ([]*PartitionRecord, outcome) {
	unable := func(why string) outcome {
		return outcome{
			protocol.InvalidReplicationFactor,
			"Unable to replicate the partition " + strconv.Itoa(factor) + " time(s): " + why,
		}
	}
	if why := p.checkFactor(factor); why != "" {
		return nil, unable(why)
	}
	records := make([]*PartitionRecord, 0, n)
	for i := range n {
		replicas := p.placePartition(factor)
		isr := in.Image.activeOf(replicas)
		if len(isr) == 0 {
			return nil, unable("All brokers are currently fenced or in controlled shutdown.")
		}
		isr = in.sick.healthyFirst(in.Image, in.links.reachableFirst(isr, replicas))
		records = append(records, in.Image.newPartition(topic, int32(first+i), replicas, isr))
	}
	return records, outcome{}
}

// placeAssigned creates the partitions of a topic with the replicas that the user chose.
func (w *topicCreation) placeAssigned(
	topic *kmsg.CreateTopicsRequestTopic, id protocol.UUID,
) ([]*PartitionRecord, outcome) {
	if topic.ReplicationFactor != -1 {
		return nil, outcome{
			protocol.InvalidRequest,
			"A manual partition assignment was specified, but replication factor was not set " +
				"to -1.",
		}
	}
	if topic.NumPartitions != -1 {
		return nil, outcome{
			protocol.InvalidRequest,
			"A manual partition assignment was specified, but numPartitions was not set to -1.",
		}
	}
	byID := map[int32]*PartitionRecord{}
	factor := 0
	for _, a := range topic.ReplicaAssignment {
		n := strconv.Itoa(int(a.Partition))
		if byID[a.Partition] != nil {
			return nil, outcome{
				protocol.InvalidReplicaAssignment,
				"Found multiple manual partition assignments for partition " + n,
			}
		}
		if o := w.input.Image.checkAssignment(a.Replicas, factor); o.failed() {
			return nil, o
		}
		factor = len(a.Replicas)
		isr := w.input.Image.activeOf(a.Replicas)
		if len(isr) == 0 {
			return nil, assignmentDown(n)
		}
		byID[a.Partition] = w.input.Image.newPartition(id, a.Partition, slices.Clone(a.Replicas),
			slices.Clone(isr))
	}
	records := make([]*PartitionRecord, 0, len(byID))
	for i := range int32(len(byID)) {
		record := byID[i]
		if record == nil {
			return nil, outcome{
				protocol.InvalidReplicaAssignment,
				"partitions should be a consecutive 0-based integer sequence",
			}
		}
		records = append(records, record)
	}
	return records, outcome{}
}

func assignmentDown(partition string) outcome {
	return outcome{protocol.InvalidReplicaAssignment,
		"All brokers specified in the manual partition assignment for partition " + partition +
			" are fenced or in controlled shutdown."}
}

// createdResponse describes a new topic. From version 5 on this includes its settings, as in
// DescribeConfigs. For a client that may not see them, the caller removes them and sets
// ConfigErrorCode.
func (w *topicCreation) createdResponse(
	topic *kmsg.CreateTopicsRequestTopic, id protocol.UUID, partitions []*PartitionRecord,
) kmsg.CreateTopicsResponseTopic {
	r := kmsg.NewCreateTopicsResponseTopic()
	r.Topic, r.TopicID = clone(topic.Topic), id
	r.NumPartitions = int32(len(partitions))
	r.ReplicationFactor = int16(len(partitions[0].Replicas))
	if w.request.Version < 5 {
		return r
	}
	set := map[string]string{}
	for _, s := range topic.Configs {
		set[s.Name] = *s.Value
	}
	for _, d := range w.controller.topicLayers(w.input.Image, set).DescribeNewTopic() {
		e := kmsg.NewCreateTopicsResponseTopicConfig()
		e.Name = d.Name
		e.ReadOnly = d.ReadOnly
		e.Source = int8(d.Source)
		e.IsSensitive = d.Sensitive
		if !d.Null {
			e.Value = &d.Value
		}
		r.Configs = append(r.Configs, e)
	}
	return r
}
