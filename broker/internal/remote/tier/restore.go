package tier

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/broker/internal/remote/tier/object"
	"weir/config"
	"weir/controller"
)

// restored is a topic that a lost cluster has in the bucket.
type restored struct {
	*object.Topic        // nil if the lost cluster was deleting the topic
	version       string // the name of the newest description
	source        source // the topic itself, and what it continues
	epochs        []int32
}

// Restore reads which topics another cluster has in the bucket. The result creates them here, with
// their settings, and continues each partition after its last uploaded record.
func (s *Store) Restore(cluster string) (*controller.BranchRequest, error) {
	prefix := clusterPrefix(s.cfg.Options.Prefix, cluster)
	ids, err := s.listFolders(prefix)
	if err != nil {
		return nil, err
	}
	if len(ids) == 0 {
		return nil, s.noSuchCluster(cluster)
	}
	all := make([]restored, len(ids))
	err = inParallel(len(ids), func(i int) (err error) {
		all[i], err = s.readRestored(object.LostTopic{Cluster: cluster, ID: ids[i]})
		return err
	})
	if err != nil {
		return nil, err
	}
	topics := newestTopics(all)
	if err := s.findEnds(topics); err != nil {
		return nil, err
	}
	if err := s.inheritLost(prefix, all, topics); err != nil {
		return nil, err
	}
	q := &controller.BranchRequest{Source: sourcePrefix + cluster, Sources: map[string]string{}}
	for _, t := range topics {
		q.Sources[t.Name] = t.source.String()
		q.Branched = append(q.Branched, controller.BranchedTopic{
			Name:     t.Name,
			Settings: t.Settings,
			Epochs:   t.epochs,
		})
	}
	return q, nil
}

// noSuchCluster returns an error that names the clusters in the bucket.
func (s *Store) noSuchCluster(cluster string) error {
	known, err := s.listFolders(s.cfg.Options.Prefix + "weir/")
	if err != nil {
		return err
	}
	if len(known) == 0 {
		return fmt.Errorf("the bucket has no topics of any cluster under %sweir/", s.cfg.Options.Prefix)
	}
	return fmt.Errorf("the bucket has no topics of cluster %s, only of %s", cluster, strings.Join(known, ", "))
}

// readRestored reads the newest description of a topic.
func (s *Store) readRestored(id object.LostTopic) (restored, error) {
	t, version, err := s.readTopic(lostPrefix(s.cfg.Options.Prefix, id))
	r := restored{
		Topic:   t,
		version: version,
		source:  source{{LostTopic: id}},
	}
	if t != nil {
		r.source[0].ends = make([]int64, t.Partitions)
		r.source = append(r.source, parseSource(t.Settings[config.BranchSource])...)
		r.epochs = make([]int32, t.Partitions)
	}
	return r, err
}

// newestTopics returns the topics to restore. A topic that was deleted and created again can still
// have objects under its first id.
func newestTopics(all []restored) []*restored {
	newest := map[string]*restored{}
	for i := range all {
		t := &all[i]
		if t.Topic == nil {
			continue
		}
		if other := newest[t.Name]; other == nil || t.version > other.version {
			newest[t.Name] = t
		}
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b *restored) int { return strings.Compare(a.Name, b.Name) })
}

// findEnds finds out where the partitions of all topics end, and which leader epochs follow.
func (s *Store) findEnds(topics []*restored) error {
	type place struct {
		topic     *restored
		partition int
	}
	var places []place
	for _, t := range topics {
		for n := range t.epochs {
			places = append(places, place{t, n})
		}
	}
	return inParallel(len(places), func(i int) error {
		t, n := places[i].topic, places[i].partition
		end, epoch, err := s.findEnd(t.source.origins(s.cfg.Options.Prefix, int32(n)))
		t.source[0].ends[n] = end
		t.epochs[n] = epoch
		return err
	})
}

// findEnd returns the offset after the last record of a partition, and the next leader epoch. The
// lost cluster may have been restored itself, and may have uploaded nothing of its own. Then the
// objects of the cluster before it count.
func (s *Store) findEnd(origins []origin) (end int64, epoch int32, err error) {
	var newest fence // of the lost cluster; the zero value excludes nothing
	for i, from := range origins {
		found, err := s.listObjects(s.ctx, from.prefix)
		if err != nil {
			return 0, 0, err
		}
		if i == 0 && len(found.fences) > 0 {
			newest = slices.MaxFunc(found.fences, func(a, b fence) int {
				return cmp.Or(cmp.Compare(a.term, b.term), cmp.Compare(a.epoch, b.epoch))
			})
		}
		found.applyFence(newest)
		objects := found.objects
		if i == 0 {
			end = found.cut
		} else {
			if !from.isOriginal {
				end = max(end, from.end)
			}
			objects = from.withoutLater(objects)
		}
		if last, ok := object.Last(objects); ok {
			return max(end, last.End), object.NextEpoch(objects), nil
		}
	}
	return end, 0, nil
}

// SaveRestored describes the restored topics in the bucket. It is called before clients can
// connect: they may delete a topic at once, and this cluster can be lost, too.
func (s *Store) SaveRestored(img *controller.Image) error {
	var topics []*controller.Topic
	for t := range img.Topics() {
		if IsTiered(img, t) && sourceOf(img, t) != nil {
			topics = append(topics, t)
		}
	}
	var found []object.LostTopic
	for _, t := range topics {
		found = append(found, object.LostTopic{Cluster: s.cfg.ClusterID(), ID: t.ID.String()})
	}
	err := inParallel(len(topics), func(i int) error { return s.saveTopic(img, topics[i]) })
	if err != nil {
		return err
	}
	c, err := s.readLost(img)
	if err != nil {
		return err
	}
	return c.save(img, found)
}
