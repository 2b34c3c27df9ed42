package client

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The types of resources that have settings.
const (
	TopicResource        = kmsg.ConfigResourceTypeTopic
	BrokerResource       = kmsg.ConfigResourceTypeBroker
	BrokerLoggerResource = kmsg.ConfigResourceTypeBrokerLogger
)

// ConfigEntry is a setting of a resource.
type ConfigEntry = kmsgConfig

type kmsgConfig struct {
	kmsg.DescribeConfigsResponseResourceConfig
}

// Text returns the value as Java prints it.
func (e ConfigEntry) Text() string {
	if e.Value == nil {
		return "null"
	}
	return *e.Value
}

// ValueAt returns the value that a source has for the entry, also if a stronger one overrides it. The value is nil
// if it is sensitive.
func (e ConfigEntry) ValueAt(source kmsg.ConfigSource) (value *string, isSet bool) {
	for _, s := range e.ConfigSynonyms {
		if s.Source == source && s.Name == e.Name {
			return s.Value, true
		}
	}
	if e.Source == source && len(e.ConfigSynonyms) == 0 {
		return e.Value, true
	}
	return nil, false
}

// Described has the settings of one resource, or the error with which the broker refused them.
type Described struct {
	Name    string
	Err     error
	Entries []ConfigEntry
}

// DescribeConfigs returns the settings of resources, in the order of the names.
func (c *Client) DescribeConfigs(
	ctx context.Context, kind kmsg.ConfigResourceType, names ...string,
) ([]Described, error) {
	return c.describeSettings(ctx, kind, names, nil)
}

// DescribeBroker returns some settings of a broker. Those that only Weir has are not in the result
// of DescribeConfigs.
func (c *Client) DescribeBroker(ctx context.Context, id int32, settings ...string) (Described, error) {
	all, err := c.describeSettings(ctx, BrokerResource, []string{strconv.Itoa(int(id))}, settings)
	if err != nil {
		return Described{}, err
	}
	return all[0], nil
}

// describeSettings returns the settings of resources that keys names, or all if keys is nil.
func (c *Client) describeSettings(
	ctx context.Context, kind kmsg.ConfigResourceType, names, keys []string,
) ([]Described, error) {
	out := make([]Described, len(names))
	for i, name := range names {
		out[i].Name = name
	}
	if len(names) == 0 {
		return out, nil
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms = true
	index := map[string]int{}
	for i, name := range names {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType = kind
		r.ResourceName = name
		r.ConfigNames = keys
		req.Resources = append(req.Resources, r)
		index[name] = i
	}
	var resp kmsg.Response
	var err error
	if id, no := strconv.Atoi(names[0]); no == nil && (kind == BrokerResource || kind == BrokerLoggerResource) {
		resp, err = c.CallNode(ctx, int32(id), "describeConfigs", req)
	} else {
		resp, err = c.Manage(ctx, "describeConfigs", req)
	}
	if err != nil {
		return nil, err
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		d := &out[index[r.ResourceName]]
		d.Err = Failure(r.ErrorCode, r.ErrorMessage)
		for _, e := range r.Configs {
			d.Entries = append(d.Entries, ConfigEntry{e})
		}
	}
	return out, nil
}

// DescribeEach is like DescribeConfigs, but splits a long list of resources into several requests.
func (c *Client) DescribeEach(ctx context.Context, kind kmsg.ConfigResourceType, names []string) iter.Seq[Described] {
	most := 1000
	if kind == BrokerResource || kind == BrokerLoggerResource {
		most = 1 // each broker is asked for its own settings
	}
	return func(yield func(Described) bool) {
		for some := range slices.Chunk(names, most) {
			all, err := c.DescribeConfigs(ctx, kind, some...)
			if err != nil {
				all = []Described{{Name: some[0], Err: err}}
			}
			for _, d := range all {
				if !yield(d) || err != nil {
					return
				}
			}
		}
	}
}

// AlterConfigs sets and removes settings of a resource.
func (c *Client) AlterConfigs(
	ctx context.Context, kind kmsg.ConfigResourceType, name string, set Properties, remove []string,
) error {
	return c.alterConfigs(ctx, kind, name, set, remove, false)
}

// ValidateConfigs returns the error that AlterConfigs would return, and changes nothing.
func (c *Client) ValidateConfigs(
	ctx context.Context, kind kmsg.ConfigResourceType, name string, set Properties, remove []string,
) error {
	return c.alterConfigs(ctx, kind, name, set, remove, true)
}

// ConfigChange sets or removes one config of a topic, a group, a broker or all brokers.
type ConfigChange struct {
	Kind     kmsg.ConfigResourceType
	Resource string // "" for all brokers
	Name     string
	Value    *string // nil removes it
}

// Source returns where the value is stored.
func (c ConfigChange) Source() kmsg.ConfigSource {
	switch {
	case c.Kind == TopicResource:
		return kmsg.ConfigSourceDynamicTopicConfig
	case c.Kind != BrokerResource:
		return kmsg.ConfigSourceGroupConfig
	case c.Resource == "":
		return kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	return kmsg.ConfigSourceDynamicBrokerConfig
}

// ChangeConfig makes a change, or only validates it.
func (c *Client) ChangeConfig(ctx context.Context, change ConfigChange, validate bool) error {
	if change.Value == nil {
		return c.alterConfigs(ctx, change.Kind, change.Resource, nil, []string{change.Name}, validate)
	}
	return c.alterConfigs(ctx, change.Kind, change.Resource, Properties{change.Name: *change.Value}, nil, validate)
}

func (c *Client) alterConfigs(
	ctx context.Context, kind kmsg.ConfigResourceType, name string, set Properties, remove []string, validate bool,
) error {
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType = kind
	r.ResourceName = name
	for _, key := range remove {
		e := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		e.Name = key
		e.Op = kmsg.IncrementalAlterConfigOpDelete
		e.Value = nil
		r.Configs = append(r.Configs, e)
	}
	for _, key := range slices.Sorted(maps.Keys(set)) {
		e := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		e.Name = key
		e.Op = kmsg.IncrementalAlterConfigOpSet
		e.Value = kmsg.StringPtr(set[key])
		r.Configs = append(r.Configs, e)
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources, req.ValidateOnly = append(req.Resources, r), validate
	answer, err := c.within(30*time.Second).Manage(ctx, "incrementalAlterConfigs", req)
	if err != nil {
		return err
	}
	for _, r := range answer.(*kmsg.IncrementalAlterConfigsResponse).Resources {
		if err := Failure(r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// ListConfigResources returns the names of the resources that have settings.
func (c *Client) ListConfigResources(ctx context.Context, kind kmsg.ConfigResourceType) ([]string, error) {
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(kind)}
	answer, err := c.Call(ctx, "listConfigResources", req)
	if err != nil {
		return nil, err
	}
	// An old broker ignores the kind.
	if req.Version < 1 && kind != kmsg.ConfigResourceTypeClientMetrics {
		return nil, tooOld("The v0 ListConfigResources only supports CLIENT_METRICS")
	}
	resp := answer.(*kmsg.ListConfigResourcesResponse)
	var names []string
	for _, r := range resp.ConfigResources {
		names = append(names, r.Name)
	}
	return names, Failure(resp.ErrorCode, nil)
}

func itoa(n int32) string { return strconv.Itoa(int(n)) }
