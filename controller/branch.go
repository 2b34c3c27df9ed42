package controller

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/protocol"
)

// BranchRequest creates the topics of a branch, whose older records lie in another cluster. The
// branch is a single broker, so each partition has one replica. The limits for requests of clients
// do not apply.
type BranchRequest struct {
	kmsg.CreateTopicsRequest // gives the request a key and a version; its fields are not used

	Source   string // the address of the other cluster
	Branched []BranchedTopic
	// Sources says where the older records of single topics lie, by their names.
	Sources map[string]string
}

// BranchedTopic is a topic of a BranchRequest.
type BranchedTopic struct {
	Name string
	// Settings are those of the topic in the other cluster.
	Settings map[string]string
	// Epochs has the first leader epoch of each partition.
	Epochs []int32
}

// BranchResponse is the response to a BranchRequest.
type BranchResponse struct {
	kmsg.CreateTopicsResponse
	LeftOut []LeftOut
}

// LeftOut is a part of a BranchRequest that this cluster does not accept.
type LeftOut struct {
	Topic   string
	Setting string // "" if the whole topic was left out
	Reason  string
}

// notInBranch are settings that concern the replicas of a topic in its cluster. A branch has only
// one replica of each partition, and with min.insync.replicas=2 it would accept no records.
var notInBranch = []string{
	"follower.replication.throttled.replicas", "leader.replication.throttled.replicas",
	"min.insync.replicas",
}

// createBranch handles a BranchRequest.
func (c *Controller) createBranch(in Input, request *BranchRequest) (kmsg.Response, []Record) {
	r := &BranchResponse{}
	w := topicCreation{controller: c, input: in}
	placer := newPlacer(in)
	names := map[string]bool{}
	folded := map[string]bool{}
	for i := range request.Branched {
		t := &request.Branched[i]
		o := w.checkName(t.Name)
		if names[t.Name] || mayCollide(t.Name) && folded[foldName(t.Name)] {
			o = outcome{protocol.InvalidTopicException, "The name collides with another topic."}
		}
		var partitions []*PartitionRecord
		was := w.identity(t.Name)
		if !o.failed() {
			partitions, o = placeNew(in, placer, was.id, 0, len(t.Epochs), 1)
		}
		if o.failed() {
			r.LeftOut = append(r.LeftOut, LeftOut{Topic: t.Name, Reason: o.message})
			continue
		}
		names[t.Name] = true
		folded[foldName(t.Name)] = true
		w.records = append(w.records, &TopicRecord{Name: t.Name, TopicID: was.id})
		source := cmp.Or(request.Sources[t.Name], request.Source)
		w.records = append(w.records, c.branchSettings(in.Image, source, t, r)...)
		for i, rec := range partitions {
			rec.LeaderEpoch = t.Epochs[i]
			w.records = append(w.records, rec)
		}
	}
	return r, append(w.records, separateProducerIDs(in)...)
}

// branchSettings returns the records with the settings of a topic in a branch. It adds settings
// that this cluster does not accept to r.
func (c *Controller) branchSettings(
	m *Image, source string, t *BranchedTopic, r *BranchResponse,
) []Record {
	kept, refused := c.acceptedSettings(m, t.Name, t.Settings)
	r.LeftOut = append(r.LeftOut, refused...)
	for _, name := range notInBranch {
		delete(kept, name)
	}
	kept[config.BranchSource] = source
	return settingRecords(t.Name, kept)
}

// acceptedSettings returns the settings of a topic in another cluster that the topic can have here,
// and those that this cluster does not accept.
func (c *Controller) acceptedSettings(
	m *Image, topic string, settings map[string]string,
) (kept map[string]string, refused []LeftOut) {
	kept = map[string]string{}
	for name, value := range settings {
		if !isFixed(TopicConfig, name) {
			kept[name] = value
		}
	}
	if c.checkTopicSettings(m, kept) == "" {
		return kept, nil
	}
	// Some settings are valid only beside others: local.retention.ms must not exceed retention.ms.
	// So a refused setting is tried again after others were accepted. Without
	// remote.storage.enable, the topic would lose its records in tiered storage, so the limits that
	// can conflict with it come last.
	rest := slices.SortedFunc(maps.Keys(kept), func(a, b string) int {
		return cmp.Or(cmp.Compare(tieredRank(a), tieredRank(b)), strings.Compare(a, b))
	})
	kept = map[string]string{}
	for before := -1; before != len(kept); {
		before = len(kept)
		refused = nil
		rest = slices.DeleteFunc(rest, func(name string) bool {
			kept[name] = settings[name]
			why := c.checkTopicSettings(m, kept)
			if why != "" {
				delete(kept, name)
				refused = append(refused, LeftOut{topic, name, why})
			}
			return why == ""
		})
	}
	slices.SortFunc(refused, func(a, b LeftOut) int { return strings.Compare(a.Setting, b.Setting) })
	return kept, refused
}

// tieredRank orders the settings of a topic by what they need for tiered storage: first those that
// are valid without it, then the setting that turns it on, then its limits.
func tieredRank(name string) int {
	switch {
	case name == "remote.storage.enable":
		return 1
	case strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local."):
		return 2
	}
	return 0
}

// checkTopicSettings returns why a topic cannot have these settings, or "".
func (c *Controller) checkTopicSettings(m *Image, set map[string]string) string {
	for _, value := range set {
		if o := checkLength(&value); o.failed() {
			return o.message
		}
	}
	return settingOutcome(c.topicLayers(m, set).CheckTopicSet()).message
}

// settingRecords returns the records with the settings of a new topic.
func settingRecords(topic string, settings map[string]string) []Record {
	records := make([]Record, 0, len(settings))
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		value := settings[name]
		records = append(records, &ConfigRecord{
			ResourceType: TopicConfig,
			ResourceName: topic,
			Name:         name,
			Value:        &value,
		})
	}
	return records
}
