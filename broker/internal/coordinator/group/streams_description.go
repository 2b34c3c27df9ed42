package group

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// The description of a topology (KIP-1331) lists all processors and stores, for people and tools.
// The coordinator asks one member for the description, and keeps it in memory like Kafka's
// InMemoryTopologyDescriptionPlugin. As with that plugin, the description is lost when the
// coordinator restarts, and no member is asked for it again.

// Status of a description in a response.
const (
	descriptionMissing   int8 = 1
	descriptionAvailable int8 = 3
)

// If no member sends the description, the coordinator asks again after describeAgainMs. It doubles
// the pause after each attempt, up to describeMostMs.
const (
	describeAgainMs = 30_000
	describeMostMs  = 3_600_000
)

// descriptionRequest records the requests for the description of a group's topology.
type descriptionRequest struct {
	epoch int32 // of the topology
	times int
	next  int64 // time of the next request, in milliseconds
}

// wantsDescription reports whether the member that sends a heartbeat must send the description.
func (o *streamsChange) wantsDescription() bool {
	epoch := o.topology.epoch
	c := o.group
	if !o.machine.cfg.StreamsDescriptions || o.request.Version < 1 || c.described == epoch ||
		c.rejected == epoch ||
		slices.ContainsFunc(o.statuses, func(s kmsg.StreamsGroupHeartbeatResponseStatus) bool {
			return s.StatusCode == statusStaleTopology
		}) {
		return false
	}
	ask := o.machine.descriptionRequests[c.id]
	switch {
	case ask.epoch != epoch:
		ask = descriptionRequest{epoch: epoch}
	case o.now < ask.next:
		return false
	}
	ask.next = o.now + min(int64(describeAgainMs)<<min(ask.times, 10), describeMostMs)
	ask.times++
	o.machine.descriptionRequests[c.id] = ask
	return true
}

// SetStreamsDescription handles a StreamsGroupTopologyDescriptionUpdate request (93). The reply is
// a *kmsg.StreamsGroupTopologyDescriptionUpdateResponse.
func (m *Machine) SetStreamsDescription(
	now int64, t coordinator.Token, r *kmsg.StreamsGroupTopologyDescriptionUpdateRequest,
) coordinator.Effects {
	s := m.startStep(now)
	resp := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateResponse()
	resp.Version = r.Version
	if err := s.setDescription(r); err != nil {
		resp.ErrorCode = int16(err.code)
		resp.ErrorMessage = &err.message
	}
	s.reply(t, resp)
	return s.effects
}

func (s *step) setDescription(r *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) *refusal {
	switch {
	case blank(r.MemberID):
		return &refusal{protocol.InvalidRequest, "MemberId can't be empty."}
	case blank(r.Group):
		return &refusal{protocol.InvalidRequest, "GroupId can't be empty."}
	}
	g := s.machine.groups[r.Group]
	switch {
	case g == nil:
		return refuse(protocol.GroupIDNotFound, "Group %s not found.", r.Group)
	case g.streams == nil:
		return refuse(protocol.GroupIDNotFound, "Group %s is not a streams group.", r.Group)
	}
	c := g.streams
	epoch := int32(-1)
	if c.topology != nil {
		epoch = c.topology.epoch
	}
	switch {
	case c.member(r.MemberID) == nil:
		return refuse(protocol.UnknownMemberID, "Member %s is not a member of group %s.",
			r.MemberID, r.Group)
	case r.TopologyEpoch != epoch:
		return refuse(protocol.InvalidRequest,
			"Topology epoch %d does not match the group's current topology epoch %d.",
			r.TopologyEpoch, epoch)
	}
	d, err := describedTopology(&r.TopologyDescription)
	if err != nil {
		return err
	}
	next := c.streamsMetadataValue
	next.described = max(next.described, epoch)
	s.streamsStep(c).appendGroup(typeStreamsMetadata, &next)
	c.description = d
	delete(s.machine.descriptionRequests, c.id)
	return nil
}

// Types of nodes.
const (
	nodeSource int8 = iota + 1
	nodeProcessor
	nodeSink
)

// describedTopology converts a description to its form in responses.
func describedTopology(
	from *kmsg.TopologyDescription,
) (*kmsg.StreamsGroupDescribeResponseGroupTopologyDescription, *refusal) {
	d := &kmsg.StreamsGroupDescribeResponseGroupTopologyDescription{}
	for _, x := range from.Subtopologies {
		to := kmsg.TopologyDescriptionSubtopology{SubtopologyID: x.SubtopologyID}
		for i := range x.Nodes {
			n, err := describedNode(&x.Nodes[i])
			if err != nil {
				return nil, err
			}
			to.Nodes = append(to.Nodes, n)
		}
		d.Subtopologies = append(d.Subtopologies, to)
	}
	for i := range from.GlobalStores {
		source, err := describedNode(&from.GlobalStores[i].Source)
		if err != nil {
			return nil, err
		}
		processor, err := describedNode(&from.GlobalStores[i].Processor)
		if err != nil {
			return nil, err
		}
		if source.NodeType != nodeSource || processor.NodeType != nodeProcessor {
			return nil, &refusal{
				protocol.InvalidRequest,
				"Global store must be composed of a source and a processor node.",
			}
		}
		d.GlobalStores = append(d.GlobalStores, kmsg.TopologyDescriptionGlobalStore{
			Source:    source,
			Processor: processor,
		})
	}
	return d, nil
}

// describedNode copies the fields that a node of this type has.
func describedNode(from *kmsg.TopologyDescriptionNode) (kmsg.TopologyDescriptionNode, *refusal) {
	n := kmsg.TopologyDescriptionNode{
		Name:       from.Name,
		NodeType:   from.NodeType,
		Successors: distinct(from.Successors),
	}
	switch from.NodeType {
	case nodeSource:
		n.SourceTopics = distinct(from.SourceTopics)
	case nodeProcessor:
		n.Stores = distinct(from.Stores)
	case nodeSink:
		n.SinkTopic = from.SinkTopic
	default:
		return n, &refusal{
			protocol.InvalidRequest,
			"Unknown topology node type: " + strconv.Itoa(int(from.NodeType)),
		}
	}
	return n, nil
}

// distinct returns the names without repetitions, in their order.
func distinct(names []string) []string {
	seen := make(map[string]struct{}, len(names))
	var out []string
	for _, name := range names {
		if _, ok := seen[name]; !ok {
			seen[name] = struct{}{}
			out = append(out, name)
		}
	}
	return out
}
