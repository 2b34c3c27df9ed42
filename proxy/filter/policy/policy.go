package policy

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/text/repeats"
	"weir/protocol"
	"weir/proxy/filter"
)

// Config configures the filter. Fields that are not set enforce nothing.
type Config struct {
	MinPartitions  int32  `yaml:"min-partitions"`
	MaxPartitions  int32  `yaml:"max-partitions"`
	MinReplication int16  `yaml:"min-replication"`
	MaxReplication int16  `yaml:"max-replication"`
	MaxRetentionMs int64  `yaml:"max-retention-ms"`
	Names          string `yaml:"names"` // a regular expression that matches the whole name
	Acks           string `yaml:"acks"`  // "all" refuses producers that use fewer acks
	// The allowed codecs: none, gzip, snappy, lz4, zstd.
	Compression []string `yaml:"compression"`
	// The clients that have to obey: all with these users and client ids. None means all.
	Users       filter.Users `yaml:"users"`
	ExceptUsers filter.Users `yaml:"except-users"`
	Clients     []string     `yaml:"clients"`
	// Log gets the reasons why topics are not auto-created, which clients cannot be told. It may be nil.
	Log *slog.Logger `yaml:"-"`
}

// codecs are the names of the codecs, by their number in a batch.
var codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

// Filter enforces the rules.
type Filter struct {
	cfg    Config
	names  *regexp.Regexp // Config.Names; nil if all names are allowed
	codecs []int          // the numbers of Config.Compression

	clients *filter.Clients
	logged  repeats.Filter // by topic
}

// New returns a filter that enforces the rules of c.
func New(c Config) (*Filter, error) {
	clients, err := filter.NewClients(c.Users, c.ExceptUsers, c.Clients)
	if err != nil {
		return nil, err
	}
	f := &Filter{cfg: c, clients: clients}
	if c.Names != "" {
		re, err := regexp.Compile("^(?:" + c.Names + ")$")
		if err != nil {
			return nil, fmt.Errorf("names: %w", err)
		}
		f.names = re
	}
	if c.Acks != "" && c.Acks != "all" {
		return nil, fmt.Errorf("invalid acks %q: want all", c.Acks)
	}
	for _, name := range c.Compression {
		codec := slices.Index(codecs, name)
		if codec < 0 {
			return nil, fmt.Errorf("invalid compression %q: want one of %v", name, codecs)
		}
		f.codecs = append(f.codecs, codec)
	}
	lowest := min(
		int64(c.MinPartitions), int64(c.MaxPartitions), int64(c.MinReplication), int64(c.MaxReplication),
		c.MaxRetentionMs,
	)
	if lowest < 0 {
		return nil, errors.New("limits must not be negative")
	}
	return f, nil
}

// Hooks implements filter.Filter.
func (f *Filter) Hooks() []filter.Hook {
	hooks := []filter.Hook{
		filter.OnRequest(f.checkCreateTopics), filter.OnResponse(addCreateTopicsErrors),
		filter.OnRequest(f.checkCreatePartitions), filter.OnResponse(addCreatePartitionsErrors),
		filter.OnRequest(f.checkAlterConfigs), filter.OnResponse(addAlterConfigsErrors),
		filter.OnRequest(f.checkIncrementalAlterConfigs), filter.OnResponse(addIncrementalAlterConfigsErrors),
		filter.OnRequest(f.checkReassignments),
	}
	if f.cfg.Acks != "" || len(f.codecs) > 0 {
		hooks = append(hooks, filter.OnRequest(f.checkProduce))
	}
	dependsOnDefaults := f.ruleForValues(topicValues{partitions: unknown, replicas: unknown}) != ""
	if dependsOnDefaults || f.names != nil {
		hooks = append(hooks, filter.WithCheckedCreation(f.checkAutoCreation)...)
	}
	return f.clients.Limit(hooks)
}

// rejection is the error for one topic of a request. The zero value accepts the topic.
type rejection struct {
	topic   string
	code    protocol.Code
	message *string
}

// violation returns the rejection of a topic that breaks a rule. "" is no rule.
func violation(topic, rule string) rejection {
	if rule == "" {
		return rejection{}
	}
	return rejection{topic, protocol.PolicyViolation, &rule}
}

// takeOut removes the topics that check rejects from a request. If no topic is left, it returns an
// empty response. The hooks for the response later add the errors.
func takeOut[T any](
	x *filter.Exchange, r kmsg.Request, topics *[]T, check func(*T) (rejection, error),
) (kmsg.Response, error) {
	var rejections []rejection
	var kept []T
	for _, t := range *topics {
		rejected, err := check(&t)
		switch {
		case err != nil:
			return nil, err
		case rejected.code == protocol.None:
			kept = append(kept, t)
		default:
			rejections = append(rejections, rejected)
			x.Code = rejected.code
		}
	}
	if len(rejections) == 0 {
		return nil, nil
	}
	x.Set(rejections)
	if *topics = kept; len(kept) > 0 {
		return nil, nil
	}
	return r.ResponseKind(), nil
}

// addErrors adds the topics that takeOut has removed to the list of the response.
func addErrors[T any](x *filter.Exchange, list *[]T, newError func(rejection) T) {
	rejections, _ := x.Get().([]rejection)
	for _, rejected := range rejections {
		*list = append(*list, newError(rejected))
	}
}

func (f *Filter) checkCreateTopics(x *filter.Exchange, r *kmsg.CreateTopicsRequest) (kmsg.Response, error) {
	rejections, err := f.checkNewTopics(x, r.Topics)
	if err != nil {
		return nil, err
	}
	return takeOut(x, r, &r.Topics, func(t *kmsg.CreateTopicsRequestTopic) (rejection, error) {
		return rejections[t.Topic], nil
	})
}

func addCreateTopicsErrors(x *filter.Exchange, r *kmsg.CreateTopicsResponse) error {
	addErrors(x, &r.Topics, func(rejected rejection) kmsg.CreateTopicsResponseTopic {
		t := kmsg.NewCreateTopicsResponseTopic()
		t.Topic = rejected.topic
		t.ErrorCode = int16(rejected.code)
		t.ErrorMessage = rejected.message
		return t
	})
	return nil
}

func (f *Filter) checkCreatePartitions(
	x *filter.Exchange, r *kmsg.CreatePartitionsRequest,
) (kmsg.Response, error) {
	return takeOut(x, r, &r.Topics, func(t *kmsg.CreatePartitionsRequestTopic) (rejection, error) {
		return violation(t.Topic, ruleForCount("partitions", int64(max(t.Count, 0)), 0, int64(f.cfg.MaxPartitions))), nil
	})
}

func addCreatePartitionsErrors(x *filter.Exchange, r *kmsg.CreatePartitionsResponse) error {
	addErrors(x, &r.Topics, func(rejected rejection) kmsg.CreatePartitionsResponseTopic {
		t := kmsg.NewCreatePartitionsResponseTopic()
		t.Topic = rejected.topic
		t.ErrorCode = int16(rejected.code)
		t.ErrorMessage = rejected.message
		return t
	})
	return nil
}

func (f *Filter) checkAlterConfigs(x *filter.Exchange, r *kmsg.AlterConfigsRequest) (kmsg.Response, error) {
	return takeOut(x, r, &r.Resources, func(t *kmsg.AlterConfigsRequestResource) (rejection, error) {
		own := overrides{} // the request replaces all of them
		for _, c := range t.Configs {
			own[c.Name] = c.Value
		}
		if t.ResourceType != kmsg.ConfigResourceTypeTopic {
			return rejection{}, f.checkDefault(own[defaultRetentionConfig])
		}
		return f.checkOverrides(x, t.ResourceName, own)
	})
}

func addAlterConfigsErrors(x *filter.Exchange, r *kmsg.AlterConfigsResponse) error {
	addErrors(x, &r.Resources, func(rejected rejection) kmsg.AlterConfigsResponseResource {
		t := kmsg.NewAlterConfigsResponseResource()
		t.ResourceType = kmsg.ConfigResourceTypeTopic
		t.ResourceName = rejected.topic
		t.ErrorCode = int16(rejected.code)
		t.ErrorMessage = rejected.message
		return t
	})
	return nil
}

func (f *Filter) checkIncrementalAlterConfigs(
	x *filter.Exchange, r *kmsg.IncrementalAlterConfigsRequest,
) (kmsg.Response, error) {
	return takeOut(x, r, &r.Resources, func(t *kmsg.IncrementalAlterConfigsRequestResource) (rejection, error) {
		if t.ResourceType == kmsg.ConfigResourceTypeTopic {
			return f.checkChanges(x, t.ResourceName, t.Configs)
		}
		for _, c := range t.Configs {
			if c.Name == defaultRetentionConfig && c.Op != kmsg.IncrementalAlterConfigOpDelete {
				return rejection{}, f.checkDefault(c.Value)
			}
		}
		return rejection{}, nil
	})
}

func addIncrementalAlterConfigsErrors(x *filter.Exchange, r *kmsg.IncrementalAlterConfigsResponse) error {
	addErrors(x, &r.Resources, func(rejected rejection) kmsg.IncrementalAlterConfigsResponseResource {
		t := kmsg.NewIncrementalAlterConfigsResponseResource()
		t.ResourceType = kmsg.ConfigResourceTypeTopic
		t.ResourceName = rejected.topic
		t.ErrorCode = int16(rejected.code)
		t.ErrorMessage = rejected.message
		return t
	})
	return nil
}
