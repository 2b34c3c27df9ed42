package proxy

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/apis"
)

// lastNamedTopics is the last version of Produce and Fetch whose messages contain topic names.
// Later ones contain only topic ids.
const lastNamedTopics = 12

// translateRequest replaces the names of topics and the ids of brokers in a request by those in the
// cluster. It reports whether it may have changed the request.
func (s *site) translateRequest(req kmsg.Request) (changed bool) {
	if s.index == homeSite {
		return false
	}
	if s.names.renames(s.index) {
		replaceTopics(req, func(name string) (string, bool) {
			_, there := s.names.locate(name)
			return there, true
		})
		changed = true
	}
	if apis.Lookup(req.Key()).HasBrokerIDs {
		replaceBrokers(reflect.ValueOf(req), s.brokerIDThere)
		changed = true
	}
	return replaceConfigBrokers(req, s.brokerIDThere) || changed
}

// translatesResponse reports whether translateResponse changes the responses of an API key. Those
// to Produce and Fetch contain broker ids only where they contain addresses.
func (s *site) translatesResponse(key, version int16) bool {
	switch {
	case s.index == homeSite:
		return apis.Lookup(key).NamesTopics
	case key == int16(kmsg.Produce), key == int16(kmsg.Fetch):
		return version <= lastNamedTopics && s.names.renames(s.index)
	}
	return true
}

// translateResponse replaces the names of topics and the ids of brokers in a response by those for
// clients, and removes the topics that clients do not see.
func (s *site) translateResponse(resp kmsg.Response) {
	if apis.Lookup(resp.Key()).NamesTopics || s.names.renames(s.index) {
		toClient := func(name string) (string, bool) { return s.names.clientName(s.index, name) }
		replaceTopics(resp, toClient)
		if r, ok := resp.(*kmsg.ListConfigResourcesResponse); ok {
			replaceTopicResources(r, toClient)
		}
	}
	if s.index == homeSite {
		return
	}
	replaceBrokers(reflect.ValueOf(resp), s.clientBrokerID)
	replaceConfigBrokers(resp, s.clientBrokerID)
}

// replaceTopics replaces the names of topics in a message, and removes the topics for which replace
// returns false.
func replaceTopics(message any, replace func(string) (string, bool)) {
	w := filter.Walker{Name: func(k filter.Kind, name *string) filter.Fate {
		if k != filter.TopicName || *name == "" {
			return filter.Keep
		}
		replaced, ok := replace(*name)
		if !ok {
			return filter.Drop
		}
		*name = replaced
		return filter.Keep
	}}
	w.Walk(message)
}

// replaceTopicResources does the same as replaceTopics in a list of resources of several types.
func replaceTopicResources(r *kmsg.ListConfigResourcesResponse, replace func(string) (string, bool)) {
	kept := r.ConfigResources[:0]
	for _, resource := range r.ConfigResources {
		if r.Version >= 1 && kmsg.ConfigResourceType(resource.Type) == kmsg.ConfigResourceTypeTopic {
			var ok bool
			if resource.Name, ok = replace(resource.Name); !ok {
				continue
			}
		}
		kept = append(kept, resource)
	}
	r.ConfigResources = kept
}

// replaceConfigBrokers replaces the ids of brokers whose settings a message names. It returns false
// for messages that are not about settings.
func replaceConfigBrokers(message interface{ Key() int16 }, replace func(int32) int32) bool {
	switch kmsg.Key(message.Key()) {
	case kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs:
	default:
		return false
	}
	resources := reflect.ValueOf(message).Elem().FieldByName("Resources")
	for i := range resources.Len() {
		kind := kmsg.ConfigResourceType(resources.Index(i).FieldByName("ResourceType").Int())
		name := resources.Index(i).FieldByName("ResourceName")
		name.SetString(replaceBrokerResource(kind, name.String(), replace))
	}
	return true
}

// unavailableResponse answers a request that no broker of the cluster could answer. It returns nil
// if the client's connection must end instead.
func (s *site) unavailableResponse(req kmsg.Request) kmsg.Response {
	switch q := req.(type) {
	case *kmsg.ApiVersionsRequest:
		return s.latestVersions(q)
	case *kmsg.MetadataRequest:
		return s.latestMetadata(q)
	case *kmsg.FindCoordinatorRequest:
		return filter.Refusal(req, protocol.CoordinatorNotAvailable, errSiteDown.Error())
	case *kmsg.InitProducerIDRequest:
		return q.ResponseKind() // the proxy chooses the id, see sendInitProducerID
	}
	return filter.Refusal(req, protocol.RequestTimedOut, errSiteDown.Error())
}
