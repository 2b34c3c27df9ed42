package controller

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/protocol"
)

// errMerge is wrapped by every error of Merge.
var errMerge = errors.New("metadata record does not fit the image")

// Merge returns the image after a batch of records, and what they changed. offset is the Raft index
// of the batch and epoch its term. An error means that the records do not fit the image, which only
// a bug or a damaged log can cause. m itself never changes.
func Merge(m *Image, records []Record, offset int64, epoch int32) (*Image, *Delta, error) {
	g := merger{old: m, image: *m}
	g.image.Offset, g.image.Epoch = offset, epoch
	for _, rec := range records {
		if err := g.mergeRecord(rec); err != nil {
			return m, nil, fmt.Errorf("%w: %T at offset %d: %w", errMerge, rec, offset, err)
		}
	}
	img, d := g.finish()
	return img, d, nil
}

// FullDelta returns the delta from an empty image to this one.
func FullDelta(m *Image) *Delta {
	d := &Delta{Features: len(m.features) > 0,
		ProducerIDs: m.nextProducerID > 0,
		Quotas:      m.quotas.size > 0,
		Security:    m.security.acls.size+m.security.scram.size+m.security.tokens.size > 0}
	for t := range m.Topics() {
		d.Topics = append(d.Topics, TopicDelta{
			Topic:      t,
			Partitions: partitionIDs(len(t.Partitions)),
		})
	}
	for _, b := range m.brokers {
		d.Brokers = append(d.Brokers, b.ID)
	}
	for r := range m.Configs() {
		d.Configs = append(d.Configs, r)
	}
	return d
}

func partitionIDs(n int) []int32 {
	s := make([]int32, n)
	for i := range s {
		s[i] = int32(i)
	}
	return s
}

// merger collects the changes of a batch. It copies each part of the image before its first change,
// and then modifies the copy until finish returns it.
type merger struct {
	old   *Image
	image Image

	topics   *mapEdit[string, *Topic]
	topicIDs *mapEdit[protocol.UUID, *Topic]
	folded   *mapEdit[string, string]
	configs  *mapEdit[Resource, map[string]string]
	quotas   *mapEdit[QuotaEntity, map[string]float64]

	security *securityEdit // nil: unchanged

	edits     map[protocol.UUID]*topicEdit
	order     []*topicEdit
	deleted   []*Topic
	resources map[Resource]bool // changed resources; true if their map is already a copy
	resOrder  []Resource
	brokers   []int32
	ownList   bool // img.brokers is a copy
	ownLevels bool // img.features is a copy
	features  bool
	ids       bool
}

// topicEdit is a topic that the batch created or changed.
type topicEdit struct {
	topic   *Topic // Partitions is a copy
	old     *Topic
	changed []int32
	last    int32 // the last element of changed, to skip most repetitions cheaply
	gone    bool
}

func (g *merger) mergeRecord(rec Record) error {
	switch rec := rec.(type) {
	case *BootstrapRecord:
		if g.image.ClusterID != "" && g.image.ClusterID != rec.ClusterID {
			return fmt.Errorf("cluster id %s, have %s", rec.ClusterID, g.image.ClusterID)
		}
		g.image.ClusterID = rec.ClusterID
		return nil
	case *RegisterBrokerRecord:
		return g.registerBroker(rec)
	case *UnregisterBrokerRecord:
		return g.unregisterBroker(rec)
	case *BrokerRegistrationChangeRecord:
		return g.changeBroker(rec)
	case *TopicRecord:
		return g.createTopic(rec)
	case *PartitionRecord:
		return g.createPartition(rec)
	case *PartitionChangeRecord:
		return g.changePartition(rec)
	case *RemoveTopicRecord:
		return g.removeTopic(rec)
	case *ConfigRecord:
		g.setConfig(rec)
		return nil
	case *FeatureLevelRecord:
		g.setFeature(rec)
		return nil
	case *ProducerIDsRecord:
		if rec.NextProducerID < g.image.nextProducerID {
			return fmt.Errorf("next producer id %d, have %d", rec.NextProducerID,
				g.image.nextProducerID)
		}
		g.image.nextProducerID = rec.NextProducerID
		g.ids = true
		return nil
	case *ClientQuotaRecord:
		return g.setQuota(rec)
	case *NoOpRecord:
		return nil
	}
	return g.mergeSecurity(rec)
}

// finish returns the new image and the delta.
func (g *merger) finish() (*Image, *Delta) {
	img := g.image
	d := &Delta{
		Deleted:     g.deleted,
		Brokers:     g.brokers,
		Configs:     g.resOrder,
		Features:    g.features,
		ProducerIDs: g.ids,
		Quotas:      g.quotas != nil,
		Security:    g.security != nil,
	}
	for _, e := range g.order {
		if e.gone {
			continue
		}
		slices.Sort(e.changed)
		d.Topics = append(d.Topics, TopicDelta{
			Topic:      e.topic,
			Old:        e.old,
			Partitions: slices.Compact(e.changed),
		})
	}
	if g.topics != nil {
		img.topics = g.topics.result()
		img.topicIDs = g.topicIDs.result()
		img.folded = g.folded.result()
	}
	if g.configs != nil {
		img.configs = g.configs.result()
	}
	if g.quotas != nil {
		img.quotas = g.quotas.result()
	}
	if g.security != nil {
		img.security = g.security.result(&img.security)
	}
	return &img, d
}

func (g *merger) editTopics() {
	if g.topics == nil {
		g.topics = newMapEdit(g.image.topics)
		g.topicIDs = newMapEdit(g.image.topicIDs)
		g.folded = newMapEdit(g.image.folded)
		g.edits = map[protocol.UUID]*topicEdit{}
	}
}

// editTopic returns the edit of a topic, and starts it at the first change.
func (g *merger) editTopic(id protocol.UUID) (*topicEdit, error) {
	g.editTopics()
	if e := g.edits[id]; e != nil && !e.gone {
		return e, nil
	}
	old, ok := g.topicIDs.get(id)
	if !ok {
		return nil, fmt.Errorf("no topic %s", id)
	}
	e := &topicEdit{old: old, last: -1}
	// Reserve space for more partitions, so that CreatePartitions does not copy the slice twice.
	e.topic = &Topic{Name: old.Name, ID: id, Partitions: slices.Clone(old.Partitions)}
	g.putTopic(e)
	return e, nil
}

func (g *merger) putTopic(e *topicEdit) {
	g.topics.set(e.topic.Name, e.topic)
	g.topicIDs.set(e.topic.ID, e.topic)
	g.edits[e.topic.ID] = e
	g.order = append(g.order, e)
}

func (g *merger) createTopic(rec *TopicRecord) error {
	g.editTopics()
	if _, ok := g.topics.get(rec.Name); ok {
		return fmt.Errorf("topic %q exists", rec.Name)
	}
	if _, ok := g.topicIDs.get(rec.TopicID); ok || rec.TopicID == (protocol.UUID{}) {
		return fmt.Errorf("topic id %s exists", rec.TopicID)
	}
	g.putTopic(&topicEdit{topic: &Topic{Name: rec.Name, ID: rec.TopicID}, last: -1})
	if mayCollide(rec.Name) {
		g.folded.set(foldName(rec.Name), rec.Name)
	}
	return nil
}

func (g *merger) removeTopic(rec *RemoveTopicRecord) error {
	g.editTopics()
	t, ok := g.topicIDs.get(rec.TopicID)
	if !ok {
		return fmt.Errorf("no topic %s", rec.TopicID)
	}
	g.topics.delete(t.Name)
	g.topicIDs.delete(rec.TopicID)
	if mayCollide(t.Name) {
		g.folded.delete(foldName(t.Name))
	}
	g.image.partitions -= len(t.Partitions)
	if e := g.edits[rec.TopicID]; e != nil {
		e.gone = true
	}
	if old := g.old.TopicByID(rec.TopicID); old != nil {
		g.deleted = append(g.deleted, old)
	}
	owned := []Resource{{TopicConfig, t.Name}, {BalanceConfig, t.ID.String()}}
	if g.image.Feature(RecoveryVersion) >= lossLevel { // all nodes must compute the same image
		owned = append(owned, Resource{RecoveryConfig, t.ID.String()})
		for n := range t.Partitions {
			if r := (Resource{RecoveryConfig, recoveredName(PartitionID{t.ID, int32(n)})}); !hasLoss(g.configOf(r)) {
				owned = append(owned, r)
			}
		}
	}
	for _, r := range owned {
		if g.configOf(r) != nil {
			g.touchResource(r)
			g.configs.delete(r)
			g.resources[r] = false
		}
	}
	return nil
}

func (e *topicEdit) markChanged(id int32) {
	if id != e.last {
		e.changed = append(e.changed, id)
		e.last = id
	}
}

func (g *merger) createPartition(rec *PartitionRecord) error {
	e, err := g.editTopic(rec.TopicID)
	if err != nil {
		return err
	}
	if int(rec.PartitionID) != len(e.topic.Partitions) {
		return fmt.Errorf("partition %d of topic %q, which has %d", rec.PartitionID, e.topic.Name,
			len(e.topic.Partitions))
	}
	if len(rec.Directories) != len(rec.Replicas) {
		return fmt.Errorf("%d directories for %d replicas", len(rec.Directories), len(rec.Replicas))
	}
	e.topic.Partitions = append(e.topic.Partitions, &Partition{
		Replicas:       rec.Replicas,
		ISR:            rec.ISR,
		Adding:         rec.Adding,
		Removing:       rec.Removing,
		Directories:    rec.Directories,
		ELR:            rec.ELR,
		LastELR:        rec.LastELR,
		Leader:         rec.Leader,
		LeaderEpoch:    rec.LeaderEpoch,
		PartitionEpoch: rec.PartitionEpoch,
		Recovering:     rec.LeaderRecoveryState == 1,
	})
	e.markChanged(rec.PartitionID)
	g.image.partitions++
	return nil
}

func (g *merger) changePartition(rec *PartitionChangeRecord) error {
	e, err := g.editTopic(rec.TopicID)
	if err != nil {
		return err
	}
	old := e.topic.Partition(rec.PartitionID)
	if old == nil {
		return fmt.Errorf("no partition %d of topic %q", rec.PartitionID, e.topic.Name)
	}
	p := old.withChange(rec)
	if len(p.Directories) != len(p.Replicas) {
		return fmt.Errorf("%d directories for %d replicas", len(p.Directories), len(p.Replicas))
	}
	e.topic.Partitions[rec.PartitionID] = p
	e.markChanged(rec.PartitionID)
	return nil
}

// withChange returns the partition as a record changes it.
func (p *Partition) withChange(rec *PartitionChangeRecord) *Partition {
	n := *p
	for _, f := range []struct {
		to   *[]int32
		from []int32
	}{{&n.Replicas, rec.Replicas}, {&n.ISR, rec.ISR}, {&n.Removing, rec.Removing},
		{&n.Adding, rec.Adding}, {&n.ELR, rec.ELR}, {&n.LastELR, rec.LastELR}} {
		if f.from != nil {
			*f.to = f.from
		}
	}
	if rec.Directories != nil {
		n.Directories = rec.Directories
	}
	if rec.Leader != NoLeaderChange {
		n.Leader = rec.Leader
		n.LeaderEpoch++
	}
	if rec.LeaderRecoveryState >= 0 {
		n.Recovering = rec.LeaderRecoveryState == 1
	}
	n.PartitionEpoch++
	return &n
}

func (g *merger) editConfigs() {
	if g.configs == nil {
		g.configs = newMapEdit(g.image.configs)
		g.resources = map[Resource]bool{}
	}
}

// configOf returns the settings of a resource, including the changes of this batch.
func (g *merger) configOf(r Resource) map[string]string {
	g.editConfigs()
	c, _ := g.configs.get(r)
	return c
}

func (g *merger) touchResource(r Resource) {
	if _, ok := g.resources[r]; !ok {
		g.resources[r] = false
		g.resOrder = append(g.resOrder, r)
	}
}

func (g *merger) setConfig(rec *ConfigRecord) {
	r := Resource{rec.ResourceType, rec.ResourceName}
	c := g.configOf(r)
	g.touchResource(r)
	if !g.resources[r] {
		c = maps.Clone(c)
		if c == nil {
			c = map[string]string{}
		}
		g.resources[r] = true
		g.configs.set(r, c)
	}
	if rec.Value != nil {
		c[rec.Name] = *rec.Value
		return
	}
	delete(c, rec.Name)
	if len(c) == 0 {
		g.configs.delete(r)
		g.resources[r] = false
	}
}

func (g *merger) setFeature(rec *FeatureLevelRecord) {
	if !g.ownLevels {
		g.image.features = maps.Clone(g.image.features)
		g.ownLevels = true
		if g.image.features == nil {
			g.image.features = map[string]int16{}
		}
	}
	if rec.Level == 0 {
		delete(g.image.features, rec.Name)
	} else {
		g.image.features[rec.Name] = rec.Level
	}
	g.features = true
}

// setBroker replaces a broker in the list, or removes it if b is nil.
func (g *merger) setBroker(id int32, b *Broker) {
	if !g.ownList {
		g.image.brokers = slices.Clone(g.image.brokers)
		g.ownList = true
	}
	i, ok := slices.BinarySearchFunc(g.image.brokers, id, func(b *Broker, id int32) int {
		return cmp.Compare(b.ID, id)
	})
	switch {
	case b == nil:
		g.image.brokers = slices.Delete(g.image.brokers, i, i+1)
	case ok:
		g.image.brokers[i] = b
	default:
		g.image.brokers = slices.Insert(g.image.brokers, i, b)
	}
	if !slices.Contains(g.brokers, id) {
		g.brokers = append(g.brokers, id)
	}
}

func (g *merger) registerBroker(rec *RegisterBrokerRecord) error {
	epoch := rec.BrokerEpoch
	if epoch < 0 {
		epoch = g.image.Offset
	}
	if old := g.image.Broker(rec.BrokerID); old != nil && old.Epoch > epoch {
		return fmt.Errorf("epoch %d of broker %d, have %d", epoch, rec.BrokerID, old.Epoch)
	}
	g.setBroker(rec.BrokerID, &Broker{
		ID:           rec.BrokerID,
		Epoch:        epoch,
		Incarnation:  rec.Incarnation,
		Endpoints:    rec.Endpoints,
		Features:     rec.Features,
		Rack:         rec.Rack,
		Fenced:       rec.Fenced,
		ShuttingDown: rec.ShuttingDown,
		LogDirs: sortedUUIDs(
			rec.LogDirs,
		),
		Cordoned: sortedUUIDs(rec.Cordoned),
	})
	return nil
}

func sortedUUIDs(ids []protocol.UUID) []protocol.UUID {
	if slices.IsSortedFunc(ids, compareUUID) {
		return ids
	}
	ids = slices.Clone(ids)
	slices.SortFunc(ids, compareUUID)
	return ids
}

func (g *merger) unregisterBroker(rec *UnregisterBrokerRecord) error {
	b := g.image.Broker(rec.BrokerID)
	if b == nil || b.Epoch != rec.BrokerEpoch {
		return fmt.Errorf("no broker %d of epoch %d", rec.BrokerID, rec.BrokerEpoch)
	}
	g.setBroker(rec.BrokerID, nil)
	return nil
}

func (g *merger) changeBroker(rec *BrokerRegistrationChangeRecord) error {
	old := g.image.Broker(rec.BrokerID)
	if old == nil || old.Epoch != rec.BrokerEpoch {
		return fmt.Errorf("no broker %d of epoch %d", rec.BrokerID, rec.BrokerEpoch)
	}
	b := *old
	switch rec.Fenced {
	case 1:
		b.Fenced = true
	case -1:
		b.Fenced = false
	}
	if rec.ShuttingDown == 1 {
		b.ShuttingDown = true
	}
	if len(rec.LogDirs) > 0 {
		b.LogDirs = sortedUUIDs(rec.LogDirs)
	}
	if rec.Cordoned != nil {
		b.Cordoned = sortedUUIDs(rec.Cordoned)
	}
	g.setBroker(b.ID, &b)
	return nil
}

// mayCollide reports whether a topic name can collide with another one in metric names, where both
// . and _ become _.
func mayCollide(name string) bool { return strings.ContainsAny(name, "._") }

func foldName(name string) string { return strings.ReplaceAll(name, ".", "_") }
