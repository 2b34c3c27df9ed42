package group

import (
	"bytes"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator/wire"
)

// streamsTopology describes the topics that a streams application reads and writes. It is the value
// of a record of type 23 (StreamsGroupTopologyValue), and never changes.
type streamsTopology struct {
	epoch         int32
	subtopologies []streamsSubtopology // sorted by id
	// sources maps each source topic to the subtopology that reads it.
	sources map[string]string
}

type streamsSubtopology struct {
	id           string
	sources      []string
	regexes      []string // not supported yet, in Kafka either
	changelogs   []streamsTopic
	sinks        []string // internal topics that the subtopology writes
	repartitions []streamsTopic
	copartitions [][3][]int16 // indexes of sources, regexes and repartitions
}

// streamsTopic is an internal topic. If partitions is 0, the number of partitions follows from
// other topics.
type streamsTopic struct {
	name       string
	partitions int32
	replicas   int16 // 0: the default
	settings   []streamsOption
}

// indexSources completes a topology after its subtopologies are set.
func (v *streamsTopology) indexSources() {
	slices.SortStableFunc(v.subtopologies, func(a, b streamsSubtopology) int {
		return strings.Compare(a.id, b.id)
	})
	v.sources = map[string]string{}
	for i := range v.subtopologies {
		for topic := range v.subtopologies[i].inputs {
			v.sources[topic] = v.subtopologies[i].id
		}
	}
}

// subtopology returns the subtopology with an id, or nil.
func (v *streamsTopology) subtopology(id string) *streamsSubtopology {
	i, ok := slices.BinarySearchFunc(v.subtopologies, id,
		func(x streamsSubtopology, id string) int {
			return strings.Compare(x.id, id)
		})
	if !ok {
		return nil
	}
	return &v.subtopologies[i]
}

// inputs yields the topics that the subtopology reads.
func (x *streamsSubtopology) inputs(yield func(string) bool) {
	for _, name := range x.sources {
		if !yield(name) {
			return
		}
	}
	for i := range x.repartitions {
		if !yield(x.repartitions[i].name) {
			return
		}
	}
}

// topics yields all topics that must exist.
func (v *streamsTopology) topics(yield func(string) bool) {
	for i := range v.subtopologies {
		x := &v.subtopologies[i]
		for name := range x.inputs {
			if !yield(name) {
				return
			}
		}
		for j := range x.changelogs {
			if !yield(x.changelogs[j].name) {
				return
			}
		}
	}
}

func (v *streamsTopology) equal(other *streamsTopology) bool {
	return bytes.Equal(v.append(nil), other.append(nil))
}

// topologyOf converts the topology of a request.
func topologyOf(r *kmsg.StreamsGroupHeartbeatRequestTopology) *streamsTopology {
	v := &streamsTopology{
		epoch:         r.Epoch,
		subtopologies: make([]streamsSubtopology, len(r.Subtopologies)),
	}
	for i := range r.Subtopologies {
		from := &r.Subtopologies[i]
		x := streamsSubtopology{
			id:      from.SubtopologyID,
			sources: from.SourceTopics,
			regexes: from.SourceTopicRegex,
			sinks:   from.RepartitionSinkTopics,
		}
		x.changelogs = topicsOf(from.StateChangelogTopics)
		x.repartitions = topicsOf(from.RepartitionSourceTopics)
		for _, g := range from.CopartitionGroups {
			x.copartitions = append(x.copartitions, [3][]int16{
				g.SourceTopics, g.SourceTopicRegex, g.RepartitionSourceTopics,
			})
		}
		v.subtopologies[i] = x
	}
	v.indexSources()
	return v
}

func topicsOf(list []kmsg.TopicInfo) []streamsTopic {
	var out []streamsTopic
	for _, t := range list {
		x := streamsTopic{name: t.Topic, partitions: t.NumPartitions, replicas: t.ReplicationFactor}
		for _, c := range t.Configs {
			x.settings = append(x.settings, streamsOption{c.Key, c.Value})
		}
		out = append(out, x)
	}
	return out
}

func (v *streamsTopology) append(data []byte) []byte {
	data = wire.AppendUvarint(wire.Append32(wire.Append16(data, 0), v.epoch), len(v.subtopologies)+1)
	for i := range v.subtopologies {
		x := &v.subtopologies[i]
		data = wire.AppendCompactStrings(wire.AppendCompactStrings(wire.AppendCompact(data, x.id),
			x.sources), x.regexes)
		data = wire.AppendCompactStrings(appendStreamsTopics(data, x.changelogs), x.sinks)
		data = wire.AppendUvarint(appendStreamsTopics(data, x.repartitions), len(x.copartitions)+1)
		for _, g := range x.copartitions {
			for _, list := range g {
				data = wire.AppendUvarint(data, len(list)+1)
				for _, n := range list {
					data = wire.Append16(data, n)
				}
			}
			data = append(data, 0)
		}
		data = append(data, 0)
	}
	return append(data, 0)
}

func appendStreamsTopics(b []byte, list []streamsTopic) []byte {
	b = wire.AppendUvarint(b, len(list)+1)
	for i := range list {
		t := &list[i]
		b = wire.Append16(wire.Append32(wire.AppendCompact(b, t.name), t.partitions), t.replicas)
		b = append(appendOptions(b, t.settings), 0)
	}
	return b
}

func (v *streamsTopology) decode(data []byte) error {
	reader := wire.Reader{B: data}
	if _, err := reader.Version(0); err != nil {
		return err
	}
	v.epoch = reader.Int32()
	for n := reader.Count(true, 9); n > 0 && !reader.Bad; n-- {
		subtopology := streamsSubtopology{id: reader.String(true), sources: reader.Strings(), regexes: reader.Strings()}
		subtopology.changelogs = readStreamsTopics(&reader)
		subtopology.sinks = reader.Strings()
		subtopology.repartitions = readStreamsTopics(&reader)
		for n := reader.Count(true, 4); n > 0 && !reader.Bad; n-- {
			var g [3][]int16
			for i := range g {
				for n := reader.Count(true, 2); n > 0; n-- {
					g[i] = append(g[i], reader.Int16())
				}
			}
			reader.Tags(nil)
			subtopology.copartitions = append(subtopology.copartitions, g)
		}
		reader.Tags(nil)
		v.subtopologies = append(v.subtopologies, subtopology)
	}
	reader.Tags(nil)
	if !reader.Bad {
		v.indexSources()
	}
	return reader.End()
}

func readStreamsTopics(r *wire.Reader) []streamsTopic {
	var out []streamsTopic
	for n := r.Count(true, 9); n > 0 && !r.Bad; n-- {
		t := streamsTopic{name: r.String(true), partitions: r.Int32(), replicas: r.Int16()}
		for n := r.NullableCount(true, 3); n > 0; n-- {
			t.settings = append(t.settings, streamsOption{r.String(true), r.String(true)})
			r.Tags(nil)
		}
		r.Tags(nil)
		out = append(out, t)
	}
	return out
}
