package tier

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// clusterPrefix begins the keys of all objects of a cluster. Other programs may use the same
// bucket, and so may other clusters.
func clusterPrefix(prefix, clusterID string) string {
	return prefix + "weir/" + url.PathEscape(clusterID) + "/"
}

// clusterPrefix begins the keys of all objects of this cluster.
func (s *Store) clusterPrefix() string {
	return clusterPrefix(s.cfg.Options.Prefix, s.cfg.ClusterID())
}

// topicPrefix begins the keys of all objects of a topic.
func (s *Store) topicPrefix(id protocol.UUID) string { return s.clusterPrefix() + id.String() + "/" }

// partitionPrefix begins the keys of all objects of a partition.
func (s *Store) partitionPrefix(id partition.ID) string {
	return s.topicPrefix(id.Topic) + strconv.Itoa(int(id.Partition)) + "/"
}

// listObjects lists the objects of a partition. One request is enough for most partitions. If there
// are more objects, it lists the folders, and then the objects of several folders at the same time.
func (s *Store) listObjects(ctx context.Context, prefix string) (*contents, error) {
	x := &lister{bucket: s.cfg.Bucket, prefix: prefix}
	first, err := x.bucket.List(ctx, Query{Prefix: prefix})
	if err != nil {
		return nil, err
	}
	x.addObjects(first.Objects)
	if first.More {
		if err := x.listFolders(ctx, first.Last); err != nil {
			return nil, err
		}
	}
	// Folders that were listed at the same time are in any order.
	slices.SortFunc(x.found.objects, func(a, b object.Object) int {
		return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.End, b.End), cmp.Compare(a.Leader, b.Leader),
			cmp.Compare(a.Epoch, b.Epoch))
	})
	return &x.found, nil
}

// listEntries returns all objects with a prefix, sorted by key.
func (s *Store) listEntries(ctx context.Context, prefix string) ([]Entry, error) {
	var all []Entry
	for q := (Query{Prefix: prefix}); ; {
		page, err := s.cfg.Bucket.List(ctx, q)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Objects...)
		if !page.More {
			return all, nil
		}
		q.After = page.Last
	}
}

// listFolders returns the names of the folders directly below a prefix.
func (s *Store) listFolders(prefix string) ([]string, error) {
	var names []string
	for q := (Query{Prefix: prefix, Folders: true}); ; {
		page, err := s.cfg.Bucket.List(s.ctx, q)
		if err != nil {
			return nil, err
		}
		for _, folder := range page.Folders {
			names = append(names, strings.TrimSuffix(strings.TrimPrefix(folder, prefix), "/"))
		}
		if !page.More {
			return names, nil
		}
		q.After = page.Last
	}
}

// putBytes uploads a small object.
func (s *Store) putBytes(key string, contents []byte) error {
	return s.cfg.Bucket.PutObject(s.ctx, key, Upload{
		Body: bytes.NewReader(contents),
		Size: int64(len(contents)),
		Sum:  crc32.Checksum(contents, crc32.MakeTable(crc32.Castagnoli)),
	})
}

// readTopic reads the newest description of a topic. The result is nil if there is none.
func (s *Store) readTopic(prefix string) (t *object.Topic, version string, err error) {
	found, err := s.listEntries(s.ctx, prefix+object.TopicPrefix)
	if err != nil || len(found) == 0 {
		return nil, "", err
	}
	last := found[len(found)-1]
	contents := make([]byte, min(last.Size, maxDescription))
	if err := s.cfg.Bucket.Get(s.ctx, last.Key, contents, 0); err != nil {
		return nil, "", err
	}
	version = strings.TrimPrefix(last.Key, prefix)
	parsed, err := object.ParseTopic(version, contents)
	if err != nil {
		return nil, "", fmt.Errorf("object %s is corrupt: %w", last.Key, err)
	}
	return &parsed, version, nil
}

// deleteAll deletes all objects with a prefix.
func (s *Store) deleteAll(prefix string) error {
	for {
		page, err := s.cfg.Bucket.List(s.ctx, Query{Prefix: prefix})
		if err != nil || len(page.Objects) == 0 {
			return err
		}
		keys := make([]string, 0, len(page.Objects))
		for _, e := range page.Objects {
			keys = append(keys, e.Key)
		}
		if err := s.cfg.Bucket.Delete(s.ctx, keys); err != nil {
			return err
		}
		if !page.More {
			return nil
		}
	}
}
