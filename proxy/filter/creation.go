package filter

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// missingSuffix is appended to the names of topics that must not be created. No topic can have such
// a name, so the cluster does not create it.
const missingSuffix = "/missing"

// creationOptional is the first version of Metadata in which clients can forbid the creation of topics.
const creationOptional = 4

// WithoutCreation returns hooks with which Metadata requests do not create certain topics: those
// for whose names refused returns true. The client is told that such a topic does not exist.
// Topics that exist stay visible.
func WithoutCreation(refused func(topic string) bool) []Hook {
	return creationHooks(func(x *Exchange, r *kmsg.MetadataRequest) error {
		names := slices.DeleteFunc(namedTopics(r), func(name string) bool { return !refused(name) })
		if len(names) == len(r.Topics) && r.Version >= creationOptional {
			r.AllowAutoTopicCreation = false
			return nil
		}
		missing, err := missingTopics(x, r, names)
		keepMissing(r, missing)
		return err
	})
}

// WithCheckedCreation is like WithoutCreation, for a decision that needs the cluster. check gets the
// topics that a request would create, and returns those that it must not.
func WithCheckedCreation(check func(x *Exchange, missing []string) (refused []string, err error)) []Hook {
	return creationHooks(func(x *Exchange, r *kmsg.MetadataRequest) error {
		missing, err := missingTopics(x, r, namedTopics(r))
		if err != nil {
			return err
		}
		refused, err := check(x, missing)
		if len(refused) == len(missing) && r.Version >= creationOptional {
			r.AllowAutoTopicCreation = false // also for a topic that has been deleted since the check
			return err
		}
		keepMissing(r, refused)
		return err
	})
}

// creationHooks returns hooks that call restrict for Metadata requests that may create topics.
func creationHooks(restrict func(*Exchange, *kmsg.MetadataRequest) error) []Hook {
	return []Hook{
		OnRequest(func(x *Exchange, request *kmsg.MetadataRequest) (kmsg.Response, error) {
			if request.Version >= creationOptional && !request.AllowAutoTopicCreation {
				return nil, nil
			}
			return nil, restrict(x, request)
		}),
		OnResponse(func(_ *Exchange, response *kmsg.MetadataResponse) error {
			for i := range response.Topics {
				t := &response.Topics[i]
				if t.Topic == nil {
					continue
				}
				if name, hidden := strings.CutSuffix(*t.Topic, missingSuffix); hidden {
					t.Topic = &name
					t.ErrorCode = int16(protocol.UnknownTopicOrPartition)
				}
			}
			return nil
		}),
	}
}

func namedTopics(r *kmsg.MetadataRequest) (names []string) {
	for _, t := range r.Topics {
		if t.Topic != nil {
			names = append(names, *t.Topic)
		}
	}
	return names
}

// missingTopics asks the cluster which of some topics of a request do not exist.
func missingTopics(x *Exchange, r *kmsg.MetadataRequest, names []string) (missing []string, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	q := kmsg.NewPtrMetadataRequest()
	q.Version = max(r.Version, creationOptional)
	q.AllowAutoTopicCreation = false
	for _, name := range names {
		q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := x.Ask(q)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		if t.Topic != nil && t.ErrorCode == int16(protocol.UnknownTopicOrPartition) {
			missing = append(missing, *t.Topic)
		}
	}
	return missing, nil
}

// keepMissing changes a request so that it does not create some topics.
func keepMissing(r *kmsg.MetadataRequest, names []string) {
	slices.Sort(names)
	for i, t := range r.Topics {
		if t.Topic == nil {
			continue
		}
		if _, found := slices.BinarySearch(names, *t.Topic); found {
			r.Topics[i].Topic = kmsg.StringPtr(*t.Topic + missingSuffix)
		}
	}
}
