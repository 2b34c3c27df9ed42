package tier

import (
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/controller"
	"weir/protocol"
)

// ListAbandoned reports each prefix that has abandoned objects according to a stopped node's metadata, and changes
// nothing. size is nil if only a leader can tell, and remark qualifies the result.
func ListAbandoned(settings *config.Static, o *Options, b Bucket, img *controller.Image,
	report func(prefix string, size *int64, remark string),
) error {
	s := New(Config{Settings: settings, Options: o, Bucket: b, ClusterID: func() string { return img.ClusterID },
		Log: slog.New(slog.DiscardHandler), Now: time.Now})
	defer s.Close()
	s.image.Store(img)
	names, err := s.listFolders(s.clusterPrefix())
	if err == nil && len(names) == 0 {
		report(s.clusterPrefix(), nil, "the store has nothing of this cluster: check its configs")
	}
	continued := continuedTopics(img) // their objects are served under another id
	for _, name := range names {
		id, failed := protocol.ParseUUID(name)
		if failed != nil || continued[object.LostTopic{Cluster: img.ClusterID, ID: name}] {
			continue
		}
		numbers, failed := s.listFolders(s.topicPrefix(id))
		err = errors.Join(err, failed)
		for _, number := range numbers {
			n, failed := strconv.ParseInt(number, 10, 32)
			if failed != nil {
				continue
			}
			p := s.part(partition.ID{Topic: id, Partition: int32(n)})
			size, remark, failed := p.measureAbandoned(img)
			if img.TopicByID(id) == nil {
				remark = "this node's metadata has no such topic, whose prefix is " + s.topicPrefix(id)
			}
			if err = errors.Join(err, failed); size == nil || *size > 0 {
				report(s.partitionPrefix(p.id), size, remark)
			}
		}
	}
	return err
}

// measureAbandoned returns the size of the objects that the leader counts for reportAbandoned.
func (p *part) measureAbandoned(img *controller.Image) (size *int64, remark string, err error) {
	found, err := p.listAll(p.s.ctx, nil)
	if err != nil {
		return nil, "", err
	}
	size = &found.abandonedBytes
	add := func(objects []object.Object, isAbandoned func(object.Object) bool) {
		for _, o := range objects {
			if o.Generation == 0 && isAbandoned(o) {
				*size += o.Size
			}
		}
	}
	newest, hasObjects := object.Last(slices.DeleteFunc(slices.Clone(found.objects), func(o object.Object) bool { return o.Generation > 0 }))
	switch t := img.TopicByID(p.id.Topic); {
	case !hasObjects:
	case found.lacksFence(img) && (t.Partition(p.id.Partition) == nil || !IsTiered(img, t)):
		add(found.objects, func(object.Object) bool { return true })
		remark = "this node's metadata has no such tiered partition"
	case found.lacksFence(img):
		return nil, "the partition's leader has not marked them yet: start the cluster", nil
	case len(found.fences) > 0:
		x, err := p.s.readIndex(p.s.ctx, p, newest)
		if err != nil {
			return nil, "", err
		}
		_, _, foreign := object.Select(found.objects, x.Epochs, newest.End)
		add(foreign, found.predatesFence)
	}
	return size, remark, nil
}
