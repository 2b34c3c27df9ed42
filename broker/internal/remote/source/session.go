package source

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// fetchSession is what a broker remembers of the requests on a connection (KIP-227).
type fetchSession struct {
	id    int32 // 0 without a session
	epoch int32 // of the next request
	round int   // marks the partitions of the last request in sent
	sent  map[TopicPartition]sentWant
	names map[protocol.UUID]string
}

// sentWant is what the broker remembers of a partition.
type sentWant struct {
	Want
	round int
}

// end makes the next request one with all partitions.
func (s *fetchSession) end() { *s = fetchSession{names: s.names} }

// advance continues the session after a response.
func (s *fetchSession) advance(id int32) {
	if s.id == 0 {
		s.id = id
	}
	switch {
	case id == 0: // the broker has no room for more sessions
		s.end()
	case s.epoch == math.MaxInt32:
		s.epoch = 1
	default:
		s.epoch++
	}
}

// setNames sets the topics of a request without a session.
func (s *fetchSession) setNames(wants []Want) {
	if s.names == nil {
		s.names = map[protocol.UUID]string{}
	}
	clear(s.names)
	for i := range wants {
		if i == 0 || wants[i].Topic != wants[i-1].Topic {
			s.names[wants[i].ID] = wants[i].Topic
		}
	}
}

// addChanges adds to a request the partitions that differ from what the broker remembers.
func (s *fetchSession) addChanges(k *kmsg.FetchRequest, wants []Want) {
	if s.sent == nil {
		s.sent = make(map[TopicPartition]sentWant, len(wants))
	}
	s.setNames(wants)
	s.round++
	for i := range wants {
		w := &wants[i]
		old, ok := s.sent[w.TopicPartition]
		if !ok || old.Want != *w {
			addWant(k, w)
		}
		if ok && old.ID != w.ID {
			forget(k, &old.Want)
		}
		s.sent[w.TopicPartition] = sentWant{*w, s.round}
	}
	if len(s.sent) == len(wants) {
		return
	}
	for p, w := range s.sent {
		if w.round != s.round {
			forget(k, &w.Want)
			delete(s.sent, p)
		}
	}
}

// forget asks the broker to remove a partition from the session.
func forget(k *kmsg.FetchRequest, w *Want) {
	t := kmsg.NewFetchRequestForgottenTopic()
	t.Topic = w.Topic
	t.TopicID = w.ID
	t.Partitions = []int32{w.Partition}
	k.ForgottenTopics = append(k.ForgottenTopics, t)
}
