package tier

import (
	"cmp"
	"maps"
	"strings"
	"time"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// savedTopic is the newest description of a topic in the bucket.
type savedTopic struct {
	name string
	// epoch is the leader epoch of partition 0 in which this broker has written it, or else -1.
	// Later leaders may have replaced it.
	epoch int32
}

// describeTopic makes sure that the bucket has a description of a topic before it has objects of a
// partition. Otherwise another cluster could not show them. The leader of partition 0 keeps the
// description up to date.
func (s *Store) describeTopic(img *controller.Image, t *controller.Topic, n int32) error {
	if n == 0 {
		return s.saveTopic(img, t)
	}
	s.mu.Lock()
	_, known := s.topics[t.ID]
	s.mu.Unlock()
	if known {
		return nil
	}
	prefix := s.topicPrefix(t.ID)
	found, err := s.listEntries(s.ctx, prefix+object.TopicPrefix)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		if err := s.describeCluster(img, t); err != nil {
			return err
		}
		contents := encodeTopic(img, t)
		if err := s.putBytes(prefix+object.TopicName(img.Offset, contents), contents); err != nil {
			return err
		}
	}
	s.rememberTopic(t, savedTopic{epoch: -1})
	return nil
}

func encodeTopic(img *controller.Image, t *controller.Topic) []byte {
	return object.Topic{
		Name:       t.Name,
		Partitions: len(t.Partitions),
		Replicas:   len(t.Partitions[0].Replicas),
		Settings:   img.Config(controller.TopicConfig, t.Name),
	}.Encode()
}

func (s *Store) rememberTopic(t *controller.Topic, saved savedTopic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.topics[t.ID] = saved
}

// saveTopic stores the name and the settings of a topic in the bucket if they have changed. Another
// cluster can then show the topic when this one is lost.
func (s *Store) saveTopic(img *controller.Image, t *controller.Topic) error {
	contents := encodeTopic(img, t)
	epoch := t.Partitions[0].LeaderEpoch
	s.mu.Lock()
	saved := s.topics[t.ID]
	s.mu.Unlock()
	if saved.epoch == epoch && object.HasContents(saved.name, contents) {
		return nil
	}
	prefix := s.topicPrefix(t.ID)
	found, err := s.listEntries(s.ctx, prefix+object.TopicPrefix)
	if err != nil {
		return err
	}
	old := make([]string, len(found))
	for i, e := range found {
		old[i] = e.Key
	}
	if len(old) == 0 {
		if err := s.describeCluster(img, t); err != nil {
			return err
		}
	}
	name := object.TopicName(img.Offset, contents)
	if n := len(old); n > 0 && object.HasContents(old[n-1], contents) {
		name = strings.TrimPrefix(old[n-1], prefix)
		old = old[:n-1]
	} else if err := s.putBytes(prefix+name, contents); err != nil {
		return err
	}
	if len(old) > 0 {
		if err := s.cfg.Bucket.Delete(s.ctx, old); err != nil {
			return err
		}
	}
	s.rememberTopic(t, savedTopic{name, epoch})
	return nil
}

// sweepEvery is how often the bucket is searched for topics that were deleted while the store could
// not be reached.
const sweepEvery = 5 * time.Minute

// sweep deletes the objects of topics that no longer exist, and of topics that no longer use tiered
// storage.
func (s *Store) sweep() {
	img := s.image.Load()
	lost := s.forgetTopics(img)
	if now := s.cfg.Now(); lost || !now.Before(s.sweepAt) || now.Before(s.sweepsUntil) {
		if err := s.sweepTopics(); err != nil {
			s.logError("cannot scan the bucket for deleted topics", "", 0, err)
			return
		}
		s.sweepAt = now.Add(sweepEvery)
	}
}

// forgetTopics forgets the partitions of topics that no longer use tiered storage. It reports
// whether there were any.
func (s *Store) forgetTopics(img *controller.Image) (lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, p := range s.parts {
		t := img.TopicByID(id.Topic)
		switch {
		case t == nil:
			delete(s.parts, id)
			lost = lost || p.view.Load() != &unused
		case !IsTiered(img, t) && p.view.Load() != &unused && p.working.TryLock():
			p.reset()
			p.working.Unlock()
			lost = true
		}
	}
	maps.DeleteFunc(s.topics, func(id protocol.UUID, _ savedTopic) bool {
		t := img.TopicByID(id)
		return t == nil || !IsTiered(img, t)
	})
	return lost
}

// reset forgets the objects of a topic that no longer uses tiered storage.
func (p *part) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.view.Store(&unused)
	p.measuredFor.Store(-1)
	p.listing = nil
	p.listedFor = -1
	p.cut = 0
	p.known = nothing
	p.dropped = nil
	p.chores = chores{}
}

// sweepsCluster reports whether a node deletes the objects of deleted topics. That is the first
// broker that is running. The active controller may have no access to the store.
func sweepsCluster(nodeID int32, img *controller.Image) bool {
	for _, b := range img.Brokers() {
		if img.Active(b.ID) {
			return b.ID == nodeID
		}
	}
	return false
}

// sweepTopics lists the topics in the bucket, and deletes those that are no longer needed. The list
// comes before the metadata: a topic in the list existed before, so that newer metadata without it
// does not just lag behind.
func (s *Store) sweepTopics() error {
	if err := s.verifyHistory(s.ctx); err != nil {
		return err
	}
	ids, err := s.listFolders(s.clusterPrefix())
	if err != nil {
		return err
	}
	var found []object.LostTopic
	for _, name := range ids {
		if id, err := protocol.ParseUUID(name); err == nil && id.String() == name {
			found = append(found, object.LostTopic{Cluster: s.cfg.ClusterID(), ID: name})
		}
	}
	img := s.image.Load()
	for _, x := range found {
		id, _ := protocol.ParseUUID(x.ID)
		if t := img.TopicByID(id); t != nil && !IsTiered(img, t) {
			err = cmp.Or(err, s.deleteDisabled(img, t))
		}
	}
	if !sweepsCluster(s.cfg.NodeID, img) {
		return err
	}
	img, newestErr := s.cfg.Newest(s.ctx)
	if newestErr != nil {
		return cmp.Or(err, newestErr)
	}
	return cmp.Or(err, s.sweepCluster(img, found), s.sweepMarks(img))
}

// deleteDisabled deletes the objects of a topic that no longer uses tiered storage, as far as this
// broker leads its partitions.
func (s *Store) deleteDisabled(img *controller.Image, t *controller.Topic) error {
	for n, meta := range t.Partitions {
		if meta.Leader != s.cfg.NodeID {
			continue
		}
		if n == 0 {
			if err := s.deleteAll(s.topicPrefix(t.ID) + object.TopicPrefix); err != nil {
				return err
			}
		}
		id := partition.ID{Topic: t.ID, Partition: int32(n)}
		if err := s.deletePartition(img, t, id); err != nil {
			return err
		}
	}
	return nil
}

// deletePartition deletes the objects of a partition that no longer uses tiered storage.
func (s *Store) deletePartition(img *controller.Image, t *controller.Topic, id partition.ID) error {
	prefix, origins := s.partitionPrefix(id), originsOf(img, t, s.cfg.Options.Prefix, id)
	if img.RecoveryTerm() > 0 {
		found, err := s.listObjects(s.ctx, prefix)
		if err != nil {
			return err
		}
		if found.lacksFence(img) && len(found.objects) > 0 { // the abandoned history may have enabled tiered storage
			s.reportAbandoned(prefix, len(found.objects))
			return nil
		}
	}
	owned := s.takenOver(origins)
	for _, from := range owned {
		if err := s.deleteAll(from.prefix); err != nil {
			return err
		}
	}
	if len(owned) == len(origins) {
		return s.deleteAll(prefix)
	}
	// The objects of the lost cluster stay. If the topic uses tiered storage again, consumers must
	// not see their records again.
	cut := prefix + object.CutName(origins[0].end)
	if origins[0].isOriginal { // the local log may still have records below its end
		cut = prefix + newFence(img, t.Partition(id.Partition).LeaderEpoch, 0, 0).name()
	}
	found, err := s.listEntries(s.ctx, prefix)
	if err != nil {
		return err
	}
	var old []string
	for _, e := range found {
		if e.Key != cut {
			old = append(old, e.Key)
		}
	}
	if len(old) == len(found) {
		if err := s.putBytes(cut, nil); err != nil {
			return err
		}
	}
	if len(old) == 0 {
		return nil
	}
	return s.cfg.Bucket.Delete(s.ctx, old)
}
