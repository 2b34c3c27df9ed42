package recovery

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/broker/internal/replication/replica"
	"weir/controller"
	"weir/protocol"
)

// adoptedID returns the id of the topic that adopts another's logs. It is new, so that tiered storage keeps the old
// topic's objects, but not random, so that an interrupted adoption is recognized.
func adoptedID(old protocol.UUID) (id protocol.UUID) {
	sum := sha256.Sum256(old[:])
	copy(id[:], sum[:])
	id[0] &= 0x7f // its text must not begin with a dash
	return id
}

// adopt returns img with a topic for the unknown logs that a topic name or id selects, and removes them from found.
// Each partition gets its largest log.
func (p *Plan) adopt(img *controller.Image, found foundLogs, which string) (*controller.Image, error) {
	selected := slices.DeleteFunc(slices.Collect(maps.Keys(found.unknown)), func(id protocol.UUID) bool {
		return id.String() != which && found.unknown[id][0].Topic != which
	})
	for _, id := range slices.Clone(selected) {
		selected = slices.DeleteFunc(selected, func(other protocol.UUID) bool { return other == adoptedID(id) })
	}
	if len(selected) != 1 {
		return nil, fmt.Errorf("--adopt %q matches %d topics: omit it if an interrupted run has adopted the logs, or specify the "+
			"name or id of one of these: %s", which, len(selected), cmp.Or(strings.Join(found.describeUnknown(), " "), "(none)"))
	}
	logs, id := found.unknown[selected[0]], adoptedID(selected[0])
	delete(found.unknown, selected[0])
	for ; img.TopicByID(id) != nil; id = adoptedID(id) {
		t := img.TopicByID(id)
		unfinished := slices.DeleteFunc(slices.Clone(logs), func(l logCopy) bool {
			part := t.Partition(l.ID.Partition)
			return part == nil || part.Leader >= 0 || part.Replicas[0] != l.on.Node ||
				len(found.known[controller.PartitionID{Topic: id, Partition: l.ID.Partition}]) > 0
		})
		if len(unfinished) > 0 {
			p.rename(unfinished, t.Name, id)
			return img, nil
		}
	}
	name := img.UnusedTopicName(logs[0].Topic)
	renamed := found.unknown[id]
	delete(found.unknown, id)
	brokers := p.rename(append(renamed, logs...), name, id)
	img, _, err := controller.Merge(img, controller.AdoptedTopic(img, name, id, brokers), img.Offset, img.Epoch)
	return img, err
}

// rename plans to give each partition's largest log to a topic, and returns a broker for each partition.
func (p *Plan) rename(logs []logCopy, name string, id protocol.UUID) (brokers []int32) {
	slices.SortStableFunc(logs, func(a, b logCopy) int {
		return cmp.Or(cmp.Compare(a.ID.Partition, b.ID.Partition), cmp.Compare(b.Size, a.Size))
	})
	for _, l := range slices.CompactFunc(logs, func(a, b logCopy) bool { return a.ID.Partition == b.ID.Partition }) {
		for len(brokers) <= int(l.ID.Partition) {
			brokers = append(brokers, l.on.Node)
		}
		p.relocate(l.on, replica.Relocation{Log: l.FoundLog, Topic: name, TopicID: id})
	}
	p.Adopted = append(p.Adopted, name)
	return brokers
}

// newMetadata returns the metadata of a new cluster with the old id, for logs that have outlived all of theirs.
func (all members) newMetadata(q Request) (*controller.Image, error) {
	empty := controller.NewImage()
	if len(q.Adopt) == 0 {
		return nil, fmt.Errorf("neither this node nor any running node has metadata: start the surviving nodes and list them in "+
			"--nodes, or restore a backup. To continue without the configs, users and ACLs, add --adopt with some of these topics: %s",
			cmp.Or(strings.Join(all.sortLogs(empty).describeUnknown(), " "), "(none)"))
	}
	img, _, err := controller.Merge(empty, controller.BootstrapRecords(q.Self.ClusterID, q.Settings), 0, 0)
	return img, err
}
