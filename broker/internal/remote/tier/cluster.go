package tier

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"weir/broker/internal/remote/tier/object"
	"weir/config"
	"weir/controller"
	"weir/protocol"
)

// lostTopics are topics of lost clusters that this cluster continues, or has continued. Their
// objects may only be deleted with remote.restore.take.over. The user may set that long after a
// topic was deleted here, so the bucket has a list of them.
type lostTopics map[object.LostTopic]bool

func (l lostTopics) add(s source) {
	for _, t := range s {
		if t.isOriginal {
			return // see takenOver
		}
		l[t.LostTopic] = true
	}
}

// continuedTopics returns the topics of lost clusters that the topics of this cluster continue.
func continuedTopics(img *controller.Image) lostTopics {
	all := lostTopics{}
	for t := range img.Topics() {
		all.add(sourceOf(img, t))
	}
	return all
}

// inheritLost remembers which topics of a lost cluster are not restored, because that cluster was
// deleting them. all are the topics below its prefix. The restored ones will be in the metadata.
func (s *Store) inheritLost(prefix string, all []restored, topics []*restored) error {
	was, err := s.readCluster(prefix)
	if err != nil {
		return err
	}
	for i := range all {
		was.lost.add(all[i].source)
	}
	for _, t := range topics {
		for _, x := range t.source {
			delete(was.lost, x.LostTopic)
		}
	}
	s.lost = was.lost
	return nil
}

// savedCluster is what the bucket knows of a cluster.
type savedCluster struct {
	s           *Store
	directories []string
	lost        lostTopics
	keys        []string // of the objects that say so
}

// maxDescription limits the size of an object that describes a cluster or a topic.
const maxDescription = 16 << 20

// readCluster reads what the bucket knows of the cluster with a prefix. It ignores damaged objects,
// because the next one will have the same contents.
func (s *Store) readCluster(prefix string) (*savedCluster, error) {
	entries, err := s.listEntries(s.ctx, prefix+object.ClusterPrefix)
	if err != nil {
		return nil, err
	}
	found := &savedCluster{s: s, lost: lostTopics{}}
	for _, e := range entries {
		found.keys = append(found.keys, e.Key)
		contents := make([]byte, min(e.Size, maxDescription))
		if err := s.cfg.Bucket.Get(s.ctx, e.Key, contents, 0); err != nil {
			return nil, err
		}
		c, err := object.ParseCluster(strings.TrimPrefix(e.Key, prefix), contents)
		if err != nil {
			if s.outages.NoteError(err, s.cfg.Now().UnixMilli()) {
				s.log.Error("tiered storage: the manifest of a cluster is corrupt", "error", err)
			}
			continue
		}
		found.directories = append(found.directories, c.Directories...)
		for _, t := range c.Lost {
			found.lost[t] = true
		}
	}
	return found, nil
}

// readLost reads what the bucket knows of this cluster, and adds the topics of lost clusters that
// the bucket does not know of yet.
func (s *Store) readLost(img *controller.Image) (*savedCluster, error) {
	c, err := s.readCluster(s.clusterPrefix())
	if err != nil {
		return nil, err
	}
	maps.Copy(c.lost, s.lost)
	maps.Copy(c.lost, continuedTopics(img))
	return c, nil
}

// save stores in the bucket which directories this cluster has, and which topics of lost
// clusters. It writes nothing if the bucket knows that already. found are the topics in the bucket.
// Without any, the bucket needs no description.
func (c *savedCluster) save(img *controller.Image, found []object.LostTopic) error {
	s := c.s
	now := object.Cluster{Lost: slices.SortedFunc(maps.Keys(c.lost), compareLost)}
	if slices.ContainsFunc(found, func(t object.LostTopic) bool { return s.isLive(img, t) }) {
		now.Directories = directoriesOf(img)
	}
	var key string
	if len(now.Lost) > 0 || len(now.Directories) > 0 {
		contents := now.Encode()
		key = s.clusterPrefix() + object.ClusterName(contents)
		if !slices.Contains(c.keys, key) {
			if err := s.putBytes(key, contents); err != nil {
				return err
			}
		}
	}
	s.isDescribed.Store(key != "")
	old := slices.DeleteFunc(slices.Clone(c.keys), func(k string) bool { return k == key })
	c.keys = []string{key}
	if len(old) == 0 {
		return nil
	}
	return s.cfg.Bucket.Delete(s.ctx, old)
}

// describeCluster makes sure that the bucket has a description of this cluster before it has a new
// topic. The description protects the topic if the cluster is lost, and another one gets its id.
func (s *Store) describeCluster(img *controller.Image, t *controller.Topic) error {
	if s.isDescribed.Load() {
		return nil
	}
	c, err := s.readCluster(s.clusterPrefix())
	if err != nil {
		return err
	}
	if len(c.keys) > 0 {
		s.isDescribed.Store(true)
		return nil
	}
	return c.save(img, []object.LostTopic{{Cluster: s.cfg.ClusterID(), ID: t.ID.String()}})
}

func compareLost(a, b object.LostTopic) int {
	return cmp.Or(strings.Compare(a.Cluster, b.Cluster), strings.Compare(a.ID, b.ID))
}

// directoriesOf returns the ids of the log directories of all brokers.
func directoriesOf(img *controller.Image) []string {
	var ids []string
	for _, b := range img.Brokers() {
		for _, id := range b.LogDirs {
			ids = append(ids, id.String())
		}
	}
	slices.Sort(ids)
	return ids
}

// isEarlier reports whether the bucket describes an earlier cluster with the id of this one. A file
// of settings can have the id, and create a cluster again after it was lost.
func (c *savedCluster) isEarlier(img *controller.Image) bool {
	now := directoriesOf(img)
	return len(now) > 0 && len(c.directories) > 0 &&
		!slices.ContainsFunc(c.directories, func(id string) bool { return slices.Contains(now, id) })
}

// isLive reports whether a topic in the bucket is a topic of this cluster.
func (s *Store) isLive(img *controller.Image, t object.LostTopic) bool {
	id, err := protocol.ParseUUID(t.ID)
	return err == nil && t.Cluster == s.cfg.ClusterID() && img.TopicByID(id) != nil
}

// sweepCluster deletes the objects of topics that were deleted here. found are the topics below the
// prefix of this cluster. Topics of lost clusters are deleted only if the settings say that those
// clusters are gone for good.
func (s *Store) sweepCluster(img *controller.Image, found []object.LostTopic) error {
	c, err := s.readLost(img)
	if err != nil {
		return err
	}
	deleted := slices.DeleteFunc(slices.Clone(found), func(t object.LostTopic) bool {
		return c.lost[t] || s.isLive(img, t)
	})
	if len(deleted) > 0 && c.isEarlier(img) {
		s.log.Warn("tiered storage contains topics of a lost cluster with the same id, and keeps them: to "+
			"restore them, start with an empty data directory "+
			"and remote.restore.cluster", "cluster", s.cfg.ClusterID(),
			"topics", len(deleted))
		for _, t := range deleted {
			c.lost[t] = true
		}
		deleted = nil
	}
	if deleted, err = s.provenDeleted(deleted); err != nil {
		return err
	}
	if err := c.noteSources(deleted); err != nil {
		return err
	}
	// The list comes first: after a crash it is all that is known of a deleted topic.
	if err := c.save(img, found); err != nil {
		return err
	}
	if s.takesOver {
		continued := continuedTopics(s.image.Load()) // c may be newer than img
		for t := range c.lost {
			if !continued[t] && !s.isLive(img, t) {
				deleted = append(deleted, t)
			}
		}
	}
	if len(deleted) == 0 {
		return nil
	}
	if err := c.deleteTopics(deleted); err != nil {
		return err
	}
	return c.save(img, found)
}

// provenDeleted returns those of the topics that were deleted for certain: this node has applied
// the deletion, or an earlier sweep has removed the topic's description. The metadata may lack the
// others because it is an older copy, so their objects may be the only copy of their records.
func (s *Store) provenDeleted(topics []object.LostTopic) (deleted []object.LostTopic, err error) {
	unknown := lostTopics{}
	for _, t := range topics {
		prefix := lostPrefix(s.cfg.Options.Prefix, t)
		var descriptions []Entry
		if id, _ := protocol.ParseUUID(t.ID); !s.cfg.WasDeleted(id) {
			if descriptions, err = s.listEntries(s.ctx, prefix+object.TopicPrefix); err != nil {
				return nil, err
			}
		}
		if len(descriptions) == 0 {
			deleted = append(deleted, t)
			continue
		}
		if unknown[t] = true; !s.unknown[t] {
			s.log.Warn("tiered storage keeps abandoned objects of a topic that is not in the metadata; remove "+
				"them if the topic was deleted", "prefix", prefix)
		}
	}
	s.unknown = unknown
	return deleted, nil
}

// noteSources adds what deleted topics have continued to the topics of lost clusters. Versions
// without a list of them have left only the descriptions of the topics.
func (c *savedCluster) noteSources(deleted []object.LostTopic) error {
	for _, id := range deleted {
		t, _, err := c.s.readTopic(lostPrefix(c.s.cfg.Options.Prefix, id))
		switch {
		case errors.Is(err, protocol.ErrMalformed), t == nil && err == nil:
		case err != nil:
			return err
		default:
			c.lost.add(parseSource(t.Settings[config.BranchSource]))
		}
	}
	return nil
}

// deleteTopics deletes all objects of some topics. It returns the first error, after it has tried
// to delete the other topics.
func (c *savedCluster) deleteTopics(topics []object.LostTopic) (first error) {
	for _, t := range topics {
		if err := c.deleteTopic(t); err != nil {
			first = cmp.Or(first, err)
			continue
		}
		delete(c.lost, t)
		delete(c.s.lost, t)
	}
	return first
}

// deleteTopic deletes all objects of a topic. With the last topic of a lost cluster, it deletes the
// description and the marks of the cluster.
func (c *savedCluster) deleteTopic(t object.LostTopic) error {
	s := c.s
	// First the description of the topic, because a topic without one is not restored.
	prefix := lostPrefix(s.cfg.Options.Prefix, t)
	if err := s.deleteAll(prefix + object.TopicPrefix); err != nil {
		return err
	}
	if err := s.deleteAll(prefix); err != nil {
		return err
	}
	for other := range c.lost {
		if other.Cluster == t.Cluster && other != t {
			return nil
		}
	}
	if t.Cluster == s.cfg.ClusterID() {
		return nil
	}
	prefix = clusterPrefix(s.cfg.Options.Prefix, t.Cluster)
	return cmp.Or(s.deleteAll(prefix+markPrefix), s.deleteAll(prefix+object.ClusterPrefix))
}
