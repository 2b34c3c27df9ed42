package tier

import (
	"net/url"
	"strconv"
	"strings"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/controller"
)

// origin is a partition of a lost cluster that a partition of this cluster continues. Its objects
// are only read, because the other cluster may still live, unless the settings say that it does
// not.
type origin struct {
	prefix string // begins the keys of the objects
	end    int64  // the offset after the last record
	// isOriginal is set if the next cluster began as a copy of this one's logs. end is then the end of the
	// copied log, which the objects need not reach.
	isOriginal bool
}

// countOriginals returns how many of the first origins are originals.
func countOriginals(origins []origin) (n int) {
	for n < len(origins) && origins[n].isOriginal {
		n++
	}
	return n
}

// takenOver returns the first origins, whose objects this cluster may delete. An original still uses its
// own objects and its origins' objects.
func (s *Store) takenOver(origins []origin) []origin {
	n := 0
	for s.takesOver && n < len(origins) && !origins[n].isOriginal {
		n++
	}
	return origins[:n]
}

// source says which topics of lost clusters a topic continues. The first is the topic of the
// cluster from which this cluster was restored. If that topic was restored itself, the topic that
// it continues is the next, and so on.
type source []sourceTopic

type sourceTopic struct {
	object.LostTopic
	ends       []int64 // the offset after the last record of each partition
	isOriginal bool    // see origin
}

// originalSuffix follows the ends of an original. Earlier versions cannot parse it, so they never
// delete its objects.
const originalSuffix = "/original"

// CopyRecords returns the records with which a separate cluster that is restored from backups reads the
// objects of its original. img has the original's cluster id, and end returns the end of a restored log.
func CopyRecords(img *controller.Image, end func(controller.PartitionID) int64) []controller.Record {
	var records []controller.Record
	for t := range img.Topics() {
		earlier, isTiered := sourceOf(img, t), IsTiered(img, t)
		if earlier == nil && (!isTiered || img.Config(controller.TopicConfig, t.Name)[config.BranchSource] != "") {
			continue // it has no objects
		}
		original := sourceTopic{
			LostTopic:  object.LostTopic{Cluster: img.ClusterID, ID: t.ID.String()},
			ends:       make([]int64, len(t.Partitions)),
			isOriginal: true,
		}
		if isTiered {
			for n := range original.ends {
				original.ends[n] = max(0, end(controller.PartitionID{Topic: t.ID, Partition: int32(n)}))
			}
		}
		value := append(source{original}, earlier...).String()
		records = append(records, &controller.ConfigRecord{
			ResourceType: controller.TopicConfig, ResourceName: t.Name, Name: config.BranchSource, Value: &value,
		})
	}
	return records
}

// sourcePrefix begins the value of branch.source for a restored topic.
const sourcePrefix = "tiered storage/"

// String returns the value of branch.source: CLUSTER/TOPIC/ENDS for each topic, separated by
// semicolons.
func (s source) String() string {
	texts := make([]string, len(s))
	for i, t := range s {
		ends := make([]string, len(t.ends))
		for n, end := range t.ends {
			ends[n] = strconv.FormatInt(end, 10)
		}
		texts[i] = url.PathEscape(t.Cluster) + "/" + t.ID + "/" + strings.Join(ends, ",")
		if t.isOriginal {
			texts[i] += originalSuffix
		}
	}
	return sourcePrefix + strings.Join(texts, ";")
}

// parseSource parses a value of branch.source. The result is nil if the topic was not restored from
// tiered storage.
func parseSource(text string) source {
	rest, ok := strings.CutPrefix(text, sourcePrefix)
	if !ok {
		return nil
	}
	var s source
	for text := range strings.SplitSeq(rest, ";") {
		text, isOriginal := strings.CutSuffix(text, originalSuffix)
		parts := strings.Split(text, "/")
		if len(parts) != 3 || parts[0] == "" || parts[1] == "" {
			return nil
		}
		t := sourceTopic{LostTopic: object.LostTopic{Cluster: parts[0], ID: parts[1]}, isOriginal: isOriginal}
		if name, err := url.PathUnescape(parts[0]); err == nil {
			t.Cluster = name
		}
		for end := range strings.SplitSeq(parts[2], ",") {
			n, err := strconv.ParseInt(end, 10, 64)
			if err != nil {
				return nil
			}
			t.ends = append(t.ends, n)
		}
		s = append(s, t)
	}
	return s
}

// origins returns what partition n continues. prefix is key.prefix. A partition that was added
// after the restore continues nothing.
func (s source) origins(prefix string, n int32) []origin {
	var all []origin
	for _, t := range s {
		if int(n) >= len(t.ends) {
			break
		}
		all = append(all, origin{
			prefix:     lostPrefix(prefix, t.LostTopic) + strconv.Itoa(int(n)) + "/",
			end:        t.ends[n],
			isOriginal: t.isOriginal,
		})
	}
	return all
}

// lostPrefix begins the keys of all objects of a topic of a lost cluster.
func lostPrefix(prefix string, t object.LostTopic) string {
	return clusterPrefix(prefix, t.Cluster) + t.ID + "/"
}

// sourceOf returns what a topic continues by the newest metadata.
func sourceOf(img *controller.Image, t *controller.Topic) source {
	return parseSource(img.Config(controller.TopicConfig, t.Name)[config.BranchSource])
}

// originsOf returns what a partition continues by the newest metadata.
func originsOf(img *controller.Image, t *controller.Topic, prefix string, id partition.ID) []origin {
	return sourceOf(img, t).origins(prefix, id.Partition)
}
