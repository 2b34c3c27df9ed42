package findings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/tagged"
	"weir/protocol"
)

// A ListGroups request with protocol.FindingsTag makes a broker evaluate its rules, and gets the
// findings about groups. A DescribeTopicPartitions request with it gets the other findings. Each
// finding is attached to the entry of its group or topic, so that proxies filter and rename it.

// Status says what may be missing from the findings of a broker.
type Status struct {
	Gaps []string `json:"gaps,omitempty"` // each is a clause, such as "broker 2 did not respond"
	// HasFacts is set if the request asked for facts. The commands of release 994f6ac check it.
	HasFacts bool `json:"hasFacts,omitempty"`
}

// NewGroupsRequest returns the first of the two requests. Apache Kafka responds with no groups.
func NewGroupsRequest() *kmsg.ListGroupsRequest {
	q := &kmsg.ListGroupsRequest{StatesFilter: []string{"Dead"}}
	q.UnknownTags.Set(protocol.FindingsTag, nil)
	return q
}

// NewTopicsRequest returns the second request. Send it after all brokers have responded to the
// first, which makes them exchange their facts.
func NewTopicsRequest() *kmsg.DescribeTopicPartitionsRequest {
	q := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1}
	q.UnknownTags.Set(protocol.FindingsTag, nil)
	return q
}

// AreWanted reports whether a request with these tagged fields asks for findings.
func AreWanted(tags *kmsg.Tags) bool { return tagged.Has(tags, protocol.FindingsTag) }

// withFacts is the value of the tag in a request that also wants facts. Older commands, which would
// count them as findings, send none.
const withFacts = "facts"

// AskForFacts changes the tagged fields of either request so that it also gets facts.
func AskForFacts(tags *kmsg.Tags) { tags.Set(protocol.FindingsTag, []byte(withFacts)) }

// AreFactsWanted reports whether a request with these tagged fields asks for facts.
func AreFactsWanted(tags *kmsg.Tags) bool {
	value, _ := tagged.Get(tags, protocol.FindingsTag)
	return string(value) == withFacts
}

// NewGroupsResponse returns a response with the findings that concern a group.
func NewGroupsResponse(version int16, all []Finding, s Status) *kmsg.ListGroupsResponse {
	resp := &kmsg.ListGroupsResponse{Version: version}
	tagged.SetJSON(&resp.UnknownTags, protocol.FindingsTag, s)
	byGroup := groupBy(all, func(f *Finding) string { return f.Group })
	for _, name := range slices.Sorted(maps.Keys(byGroup)) {
		g := kmsg.ListGroupsResponseGroup{Group: name}
		tagged.SetJSON(&g.UnknownTags, protocol.FindingsTag, byGroup[name])
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

// NewTopicsResponse returns a response with the findings that concern no group.
func NewTopicsResponse(version int16, all []Finding, s Status) *kmsg.DescribeTopicPartitionsResponse {
	resp := &kmsg.DescribeTopicPartitionsResponse{Version: version}
	tagged.SetJSON(&resp.UnknownTags, protocol.FindingsTag, s)
	byTopic := groupBy(all, func(f *Finding) string {
		if f.Group != "" {
			return ""
		}
		return f.Topic
	})
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		t := kmsg.NewDescribeTopicPartitionsResponseTopic()
		t.Topic = &name
		tagged.SetJSON(&t.UnknownTags, protocol.FindingsTag, byTopic[name])
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// groupBy leaves out findings whose name is empty.
func groupBy(all []Finding, name func(*Finding) string) map[string][]Finding {
	by := map[string][]Finding{}
	for _, f := range all {
		if n := name(&f); n != "" {
			by[n] = append(by[n], f)
		}
	}
	return by
}

// Attached returns the findings in a response to either request. The status is nil if the broker
// does not know findings.
func Attached(resp kmsg.Response) (all []Finding, s *Status, err error) {
	add := func(tags *kmsg.Tags, rename func(*Finding)) {
		list, failure := tagged.JSON[[]Finding](tags, protocol.FindingsTag)
		if failure != nil {
			err = failure
		} else if list != nil {
			for _, f := range *list {
				rename(&f)
				all = append(all, f)
			}
		}
	}
	switch r := resp.(type) {
	case *kmsg.ListGroupsResponse:
		s, err = tagged.JSON[Status](&r.UnknownTags, protocol.FindingsTag)
		for _, g := range r.Groups {
			add(&g.UnknownTags, func(f *Finding) { f.rename(&f.Group, g.Group) })
		}
	case *kmsg.DescribeTopicPartitionsResponse:
		s, err = tagged.JSON[Status](&r.UnknownTags, protocol.FindingsTag)
		for _, t := range r.Topics {
			if t.Topic != nil {
				add(&t.UnknownTags, func(f *Finding) { f.rename(&f.Topic, *t.Topic) })
			}
		}
	}
	return all, s, err
}

// HideTopics removes the findings about some topics from the groups of a response. isHidden gets the
// names that Attached would return.
func HideTopics(resp *kmsg.ListGroupsResponse, isHidden func(topic string) bool) error {
	for i := range resp.Groups {
		g := &resp.Groups[i]
		list, err := tagged.JSON[[]Finding](&g.UnknownTags, protocol.FindingsTag)
		if err != nil {
			return fmt.Errorf("cannot decode the findings of group %q: %w", g.Group, err)
		}
		if list != nil {
			tagged.SetJSON(&g.UnknownTags, protocol.FindingsTag, slices.DeleteFunc(*list, func(f Finding) bool {
				f.rename(&f.Group, g.Group)
				return f.Topic != "" && isHidden(f.Topic)
			}))
		}
	}
	return nil
}

// rename sets a field of f to the name of its entry. If a proxy has removed a tenant's prefix from that
// name, the other names lose it too.
func (f *Finding) rename(field *string, name string) {
	if prefix, ok := strings.CutSuffix(*field, name); ok {
		f.Fix = strings.Replace(f.Fix, consumeCommand+prefix, consumeCommand, 1)
		f.Topic, f.TransactionalID = strings.TrimPrefix(f.Topic, prefix), strings.TrimPrefix(f.TransactionalID, prefix)
	}
	*field = name
}
