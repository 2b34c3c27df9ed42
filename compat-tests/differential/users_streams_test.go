package differential

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// withStreamsTopics creates a topic of each class, and waits until the coordinators know them.
func withStreamsTopics(s *session) {
	topics("a")(s)
	s.awaitMetadata()
}

// withStreams creates a streams group of each class that reads a topic that everybody may read, and
// groups of the class "all" that each read a topic of another class.
func withStreams(s *session) {
	topics("a")(s)
	for _, group := range each("g") {
		s.settled(s.streams(group, 1, s.reading("0", "all/a")))
	}
	for _, topic := range each("a") {
		s.settled(s.streams("all/of."+strings.TrimSuffix(topic, "/a"), 1, s.reading("0", topic)))
	}
}

// streamsUsers are about streams groups (KIP-1071).
var streamsUsers = []userScript{
	{name: "heartbeats of streams", key: 88, versions: []int16{0, 1}, setUp: withStreamsTopics, fresh: true, run: func(s *session, v int16) {
		s.eachGroup(v, func(group string) kmsg.Request {
			m := s.streams("", 1, s.reading("0", "all/a"))
			m.group = group
			return m.heartbeat()
		})
		for _, name := range slices.Concat(each("a"), each("missing")) {
			s.ask("reading "+name, v, s.streams("all/h"+name, 1, s.reading("0", "all/a", name)).heartbeat())
		}
		for _, name := range each("internal") {
			x := s.reading("0", "all/a")
			x.StateChangelogTopics = []kmsg.TopicInfo{s.internalTopic(name)}
			s.ask("creating "+name, v, s.streams("all/h"+name, 1, x).heartbeat())
		}
	}},
	{name: "describing streams groups", key: 89, versions: []int16{0, 1}, setUp: withStreams, run: func(s *session, v int16) {
		q := &kmsg.StreamsGroupDescribeRequest{}
		for _, group := range slices.Concat(each("g"), each("missing")) {
			q.Groups = append(q.Groups, s.topic(group))
		}
		for _, topic := range each("a") {
			q.Groups = append(q.Groups, s.topic("all/of."+strings.TrimSuffix(topic, "/a")))
		}
		s.ask("each group", v, q)
		q.IncludeAuthorizedOperations, q.IncludeTopologyDescription = true, v >= 1
		s.ask("with authorized operations", v, q)
	}},
	{name: "descriptions of topologies", key: 93, versions: []int16{0}, setUp: withStreams, run: func(s *session, v int16) {
		s.eachGroup(v, func(group string) kmsg.Request {
			m := s.streams("", 1)
			m.group = group
			return m.described(0)
		})
	}},
}
