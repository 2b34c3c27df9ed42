package audit

import (
	"bytes"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// The limits on the topics of a line. Kafka allows no longer name.
const (
	maxTopics    = 1000
	maxTopicName = 249
)

// entry is the memory of a line. It is reused, which offsets the allocation of Exchange.Set.
type entry struct {
	line     Line
	text     bytes.Buffer
	produced string // the topic of the last Produce, which the next one probably has too
}

// entryOf returns the entry of an exchange, which has no topics at first.
func (f *Filter) entryOf(x *filter.Exchange) *entry {
	if e, ok := x.Get().(*entry); ok {
		return e
	}
	e, ok := f.entries.Get().(*entry)
	if !ok {
		e = new(entry)
	}
	e.line.Topics, e.line.MoreTopics = e.line.Topics[:0], false
	return e
}

// namesTopics reports whether the lines of an API key have topics. The proxy must decode such requests, so
// Produce has them only if it is listed. Fetches name only the changes of their sessions.
func (f *Filter) namesTopics(key int16) bool {
	isListed := slices.Contains(f.keys, key)
	switch kmsg.Key(key) {
	case kmsg.Fetch, kmsg.ShareFetch, kmsg.ShareAcknowledge:
		return false
	case kmsg.Produce:
		return isListed
	}
	inRequest, _ := filter.HasNames(key)
	return inRequest && filter.HasTopics(key) && (isListed || slices.Contains(f.keys, filter.EveryKey))
}

// noteTopics keeps the topics of a request for its line. It resolves ids first: after a deletion, it is too late.
func (f *Filter) noteTopics(x *filter.Exchange, q kmsg.Request) (kmsg.Response, error) {
	_ = f.ids.Resolve(x, q) // if it fails, the line has the ids
	e := f.entryOf(x)
	x.Set(e)
	add := func(topic string) {
		topic = topic[:min(len(topic), maxTopicName)]
		switch l := &e.line; {
		case topic == "" || l.MoreTopics || slices.Contains(l.Topics, topic):
		case len(l.Topics) == maxTopics:
			l.MoreTopics = true
		default:
			l.Topics = append(l.Topics, strings.Clone(topic))
		}
	}
	w := filter.Walker{
		Name: func(kind filter.Kind, name *string) filter.Fate {
			if kind == filter.TopicName {
				add(*name)
			}
			return filter.Keep
		},
		TopicID: func(id *[16]byte, _ string) filter.Fate {
			if name := f.ids.Name(*id); name != "" {
				add(name)
			} else if *id != [16]byte{} {
				add(protocol.UUID(*id).String())
			}
			return filter.Keep
		},
	}
	w.Walk(q)
	return nil, nil
}

// noteProducedTopic is noteTopics for a Produce with one topic, whose records then stay unread.
func (f *Filter) noteProducedTopic(x *filter.Exchange, p *protocol.ProduceStart) bool {
	name := f.ids.Name(p.TopicID)
	if name == "" && (len(p.Topic) == 0 || len(p.Topic) > maxTopicName) {
		return false
	}
	e := f.entryOf(x)
	if name != "" {
		e.produced = name
	} else if e.produced != string(p.Topic) {
		e.produced = string(p.Topic)
	}
	e.line.Topics = append(e.line.Topics[:0], e.produced)
	x.Set(e)
	return true
}
