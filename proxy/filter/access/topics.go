package access

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/findings"
	"weir/protocol"
	"weir/proxy/filter"
)

// deniedSuffix is appended to the names of denied topics. No topic can have such a name, so the
// cluster does nothing to the topic and returns an error for it. The filter then replaces the error
// with TOPIC_AUTHORIZATION_FAILED. The rest of the request is processed.
const deniedSuffix = "/denied"

// topicHook returns the hook for an API key whose requests may contain denied topics.
func (f *Filter) topicHook(key int16) filter.Hook {
	h := filter.Hook{Key: key, Request: f.hideTopics, Response: f.showTopics}
	switch kmsg.Key(key) {
	case kmsg.Produce:
		h.Start = f.allowsProduce
	case kmsg.Fetch:
		// hideTopics answers requests with denied topics. The proxy ends the sessions that this
		// filter has not seen from their start.
		h.Response = nil
	}
	return h
}

// isDenied reports whether a topic is denied to the client. Topics without a name, whose id the
// cluster does not know, are allowed: the cluster reports an error.
func (f *Filter) isDenied(x *filter.Exchange, topic string) bool {
	return topic != "" && f.decide(x, &topic) == denied
}

// allowsProduce reports whether a Produce request with one topic can pass without being decoded.
func (f *Filter) allowsProduce(x *filter.Exchange, s *protocol.ProduceStart) bool {
	if s.Topics == 0 {
		return true
	}
	name := string(s.Topic)
	if s.TopicID != [16]byte{} {
		name = f.ids.Name(s.TopicID)
	}
	return name != "" && f.decide(x, &name) == allowed
}

// hideTopics replaces denied topics in a request by topics that do not exist.
func (f *Filter) hideTopics(x *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	if err := f.ids.Resolve(x, req); err != nil {
		return nil, err
	}
	if q, ok := req.(*kmsg.FetchRequest); ok {
		return f.refuseFetch(x, q), nil
	}
	hasDeniedName := false
	w := filter.Walker{
		Name: func(k filter.Kind, name *string) filter.Fate {
			if k == filter.TopicName && f.decide(x, name) == denied {
				x.DeniedTopic = *name
				*name += deniedSuffix
				hasDeniedName = true
				x.Code = protocol.TopicAuthorizationFailed
			}
			return filter.Keep
		},
		TopicID: func(id *[16]byte, _ string) filter.Fate {
			// The ids in a heartbeat only confirm an assignment.
			if !assignsIDs(x.Key) && f.isDenied(x, f.ids.Name(*id)) {
				x.DeniedTopic = f.ids.Name(*id)
				f.ids.Hide(id)
				x.Code = protocol.TopicAuthorizationFailed
			}
			return filter.Keep
		},
	}
	w.Walk(req)
	switch kmsg.Key(x.Key) {
	// The response has no error code for a single topic.
	case kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat:
		if hasDeniedName {
			return nil, filter.Refuse(protocol.TopicAuthorizationFailed, why)
		}
	}
	if !f.mayListDeniedIDs(x, req) {
		return nil, nil
	}
	// showTopics needs the names of the ids in the response, and cannot ask for them itself.
	resp, err := x.Ask(req)
	if err == nil {
		err = f.ids.ResolveResponse(x, resp)
	}
	return resp, err
}

// assignsIDs reports whether responses with an API key assign topics to a member by their ids.
func assignsIDs(key int16) bool {
	return key == int16(kmsg.ConsumerGroupHeartbeat) || key == int16(kmsg.ShareGroupHeartbeat)
}

// mayListDeniedIDs reports whether the broker chooses topics for the response, lists only their ids,
// and some may be denied.
func (f *Filter) mayListDeniedIDs(x *filter.Exchange, req kmsg.Request) bool {
	q, ok := req.(*kmsg.OffsetFetchRequest)
	if !ok {
		return assignsIDs(x.Key) &&
			(f.decide(x, nil) == dependsOnTopic || f.decideFor(int16(kmsg.Metadata), x, nil) == dependsOnTopic)
	}
	const idsSince = 10
	return q.Version >= idsSince && f.decide(x, nil) == dependsOnTopic &&
		slices.ContainsFunc(q.Groups, func(g kmsg.OffsetFetchRequestGroup) bool { return g.Topics == nil })
}

// isUnlisted reports whether a topic that a response has only by its id is left out. A member also
// gets no topic whose metadata is denied: Java's consumer would wait for its name forever, and take
// no other partition.
func (f *Filter) isUnlisted(x *filter.Exchange, topic string) bool {
	return f.isDenied(x, topic) ||
		topic != "" && assignsIDs(x.Key) && f.decideFor(int16(kmsg.Metadata), x, &topic) == denied
}

// hideFindings removes a group's findings about topics whose metadata is denied.
func (f *Filter) hideFindings(x *filter.Exchange, resp kmsg.Response) error {
	return findings.HideTopics(resp.(*kmsg.ListGroupsResponse), func(topic string) bool {
		return f.decideFor(int16(kmsg.Metadata), x, &topic) == denied
	})
}

// refuseFetch answers a Fetch with denied topics, and returns nil for all others.
func (f *Filter) refuseFetch(x *filter.Exchange, q *kmsg.FetchRequest) kmsg.Response {
	resp := filter.RefuseFetch(q, func(name string, id [16]byte) bool {
		if name == "" {
			name = f.ids.Name(id)
		}
		if f.decide(x, &name) != denied {
			return false
		}
		x.DeniedTopic = name
		return true
	}, protocol.TopicAuthorizationFailed)
	if resp != nil {
		x.Code = protocol.TopicAuthorizationFailed
	}
	return resp
}

// showTopics gives denied topics in a response their names and the right error, and removes them
// from lists of all topics and from assignments.
func (f *Filter) showTopics(x *filter.Exchange, resp kmsg.Response) error {
	w := filter.Walker{
		Code: protocol.TopicAuthorizationFailed,
		Name: func(k filter.Kind, name *string) filter.Fate {
			if k == filter.Message && strings.Contains(*name, deniedSuffix) {
				*name = why
			}
			if k != filter.TopicName {
				return filter.Keep
			}
			if shown, hidden := strings.CutSuffix(*name, deniedSuffix); hidden {
				*name = shown
				return filter.Deny
			}
			if f.decide(x, name) == denied {
				return filter.Drop // the topic is in a list of all topics
			}
			return filter.Keep
		},
		TopicID: func(id *[16]byte, name string) filter.Fate {
			if name != "" {
				f.ids.Learn(*id, name)
				return filter.Keep
			}
			original, name := f.ids.Shown(*id)
			switch {
			case name != "": // it was hidden
				*id = original
				return filter.Deny
			case f.isUnlisted(x, f.ids.Name(*id)):
				return filter.Drop
			}
			return filter.Keep
		},
	}
	w.Walk(resp)
	return nil
}
