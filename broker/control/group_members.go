package control

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
	"weir/protocol"
)

// describeMembers returns a group with its state and members, whatever its protocol. s is its
// coordinator, and kind its type in ListGroups.
func (v view) describeMembers(ctx context.Context, s *api.Server, name, kind string) (*Group, error) {
	g := &Group{Name: name, Type: strings.ToLower(kind), Members: []Member{}, Partitions: []Position{}}
	names := []string{name}
	var q kmsg.Request = &kmsg.DescribeGroupsRequest{Version: 6, Groups: names}
	switch g.Type {
	case "consumer":
		q = &kmsg.ConsumerGroupDescribeRequest{Groups: names}
	case "share":
		q = &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: names}
	case "streams":
		q = &kmsg.StreamsGroupDescribeRequest{Groups: names}
	}
	resp, err := ask(ctx, s, q, q.GetVersion())
	if errors.Is(err, protocol.GroupIDNotFound) {
		return nil, notYet("group %q has just changed its type, or was deleted", name)
	} else if err != nil {
		return nil, err
	}
	switch r := resp.(type) {
	case *kmsg.DescribeGroupsResponse:
		g.addClassic(&r.Groups[0])
	case *kmsg.ConsumerGroupDescribeResponse:
		g.State = r.Groups[0].State
		for _, x := range r.Groups[0].Members {
			m := g.addMember(x.MemberID, x.InstanceID, x.ClientID, x.ClientHost, x.SubscribedTopics)
			for _, t := range x.Assignment.TopicPartitions {
				m.assign(t.Topic, t.Partitions)
			}
		}
	case *kmsg.ShareGroupDescribeResponse:
		g.State = r.Groups[0].GroupState
		for _, x := range r.Groups[0].Members {
			m := g.addMember(x.MemberID, nil, x.ClientID, x.ClientHost, x.SubscribedTopicNames)
			for _, t := range x.Assignment.TopicPartitions {
				m.assign(t.Topic, t.Partitions)
			}
		}
	case *kmsg.StreamsGroupDescribeResponse:
		g.addStreams(&r.Groups[0])
	}
	for i := range g.Members {
		if v.connected[s.NodeID] == nil {
			v.connected[s.NodeID] = api.ConnectedMembers([]*api.Server{s})
		}
		g.Members[i].isConnected = v.connected[s.NodeID](name, g.Members[i].ID)
	}
	return g, nil
}

// addMember returns a member that is valid until the next one is added.
func (g *Group) addMember(id string, instance *string, client, host string, topics []string) *Member {
	m := Member{ID: id, ClientID: client, host: host, topics: slices.Clone(topics)}
	if instance != nil {
		m.InstanceID = *instance
	}
	g.Members = append(g.Members, m)
	return &g.Members[len(g.Members)-1]
}

func (m *Member) assign(topic string, partitions []int32) {
	m.topics = append(m.topics, topic)
	for _, p := range partitions {
		m.assigned = append(m.assigned, topicPartition{topic, p})
	}
}

// addClassic leaves members without topics if their metadata is not that of a consumer.
func (g *Group) addClassic(d *kmsg.DescribeGroupsResponseGroup) {
	g.State = d.State
	for _, x := range d.Members {
		m := g.addMember(x.MemberID, x.InstanceID, x.ClientID, x.ClientHost, nil)
		if d.ProtocolType != "consumer" {
			continue
		}
		// Some clients write a wrong version, so that only the fields after the topics are unreadable.
		var subscription kmsg.ConsumerMemberMetadata
		_ = subscription.ReadFrom(x.ProtocolMetadata)
		m.topics = subscription.Topics
		var assignment kmsg.ConsumerMemberAssignment
		_ = assignment.ReadFrom(x.MemberAssignment)
		for _, t := range assignment.Topics {
			m.assign(t.Topic, t.Partitions)
		}
	}
}

// addStreams assigns to each active task the partitions of its subtopology's source topics.
func (g *Group) addStreams(d *kmsg.StreamsGroupDescribeResponseGroup) {
	g.State = d.State
	var all []string
	sources := map[string][]string{}
	if d.Topology != nil {
		for _, s := range d.Topology.Subtopologies {
			topics := slices.Clone(s.SourceTopics)
			for _, t := range s.RepartitionSourceTopics {
				topics = append(topics, t.Topic)
			}
			all, sources[s.SubtopologyID] = append(all, topics...), topics
		}
	}
	for _, x := range d.Members {
		m := g.addMember(x.MemberID, x.InstanceID, x.ClientID, x.ClientHost, all)
		for _, task := range x.Assignment.ActiveTasks {
			for _, topic := range sources[task.SubtopologyID] {
				m.assign(topic, task.Partitions)
			}
		}
	}
}
