package v3

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/audit"
	"weir/services/rest/cluster"
)

type configResource struct {
	resource
	Cluster   string    `json:"cluster_id"`
	Name      string    `json:"name"`
	Value     *string   `json:"value"`
	ReadOnly  bool      `json:"is_read_only"`
	Sensitive bool      `json:"is_sensitive"`
	Source    string    `json:"source"`
	Synonyms  []synonym `json:"synonyms"`
	Topic     string    `json:"topic_name,omitempty"`
	Broker    *int32    `json:"broker_id,omitempty"`
	Type      string    `json:"config_type,omitempty"`
	Default   bool      `json:"is_default"`
}

// synonym is a place from which a config can get its value.
type synonym struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"`
	Source string  `json:"source"`
}

// owner is what has configs: a topic, a broker, or all brokers together.
type owner struct {
	kind   kmsg.ConfigResourceType
	name   string // "" for all brokers
	list   string // the kind of a list of these configs
	single string // the kind of such a config
	path   []string
	label  []string // the pairs of its resource name
	listed bool     // among all topics, so that it may be deleted in the meantime
}

func topicOwner(name string) *owner {
	return &owner{
		kind:   kmsg.ConfigResourceTypeTopic,
		name:   name,
		list:   "KafkaTopicConfigList",
		single: "KafkaTopicConfig",
		path:   []string{"topics", name, "configs"},
		label:  []string{"topic", name, "config"},
	}
}

func brokerOwner(id int32) *owner {
	name := strconv.Itoa(int(id))
	return &owner{
		kind:   kmsg.ConfigResourceTypeBroker,
		name:   name,
		list:   "KafkaBrokerConfigList",
		single: "KafkaBrokerConfig",
		path:   []string{"brokers", name, "configs"},
		label:  []string{"broker", name, "config"},
	}
}

// allBrokers has the defaults of all brokers.
var allBrokers = &owner{
	kind:   kmsg.ConfigResourceTypeBroker,
	list:   "KafkaClusterConfigList",
	single: "KafkaClusterConfig",
	path:   []string{"broker-configs"},
	label:  []string{"broker-config"},
}

// owner returns the topic or broker in the path, or allBrokers if the path has neither.
func (q *request) owner() (*owner, error) {
	if topic := q.PathValue("topic"); topic != "" {
		return topicOwner(topic), nil
	}
	if q.PathValue("broker") == "" {
		return allBrokers, nil
	}
	id, err := q.number("broker")
	if err != nil {
		return nil, err
	}
	return brokerOwner(id), nil
}

func (a *API) listConfigs(q *request) (any, error) {
	o, err := q.owner()
	if err != nil {
		return nil, err
	}
	all, err := a.readConfigs(q, o)
	if err != nil {
		return nil, err
	}
	return newList(o.list, q.link(append([]string{q.cluster()}, o.path...)...), all), nil
}

func (a *API) getConfig(q *request) (any, error) {
	o, err := q.owner()
	if err != nil {
		return nil, err
	}
	all, err := a.readConfigs(q, o)
	if err != nil {
		return nil, err
	}
	if c := findConfig(all, q.PathValue("name")); c != nil {
		return c, nil
	}
	return nil, errNotFound
}

func findConfig(all []*configResource, name string) *configResource {
	i := slices.IndexFunc(all, func(c *configResource) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return all[i]
}

// topicsAtOnce is for how many topics the API requests the configs from the cluster. Those of many
// topics take much memory.
const topicsAtOnce = 100

// listConfigsOfTopics lists the configs of all topics that are not internal.
func (a *API) listConfigsOfTopics(q *request) (any, error) {
	topics, err := a.readTopics(q.Context(), q.cluster(), false)
	if err != nil {
		return nil, err
	}
	var owners []*owner
	for i := range topics {
		if !topics[i].IsInternal {
			o := topicOwner(*topics[i].Topic)
			o.listed = true
			owners = append(owners, o)
		}
	}
	slices.SortFunc(owners, func(a, b *owner) int { return cmp.Compare(a.name, b.name) })
	first := owners[:min(topicsAtOnce, len(owners))]
	all, err := a.describeConfigs(q, first...)
	if err != nil {
		return nil, err
	}
	out := newList("KafkaTopicConfigList", q.link(q.cluster(), "topics", "-", "configs"), all)
	out.more = a.describeMore(q, owners[len(first):])
	return out, nil
}

// describeMore describes the configs of topics while the client reads the answer. It is too late
// for an error code then, so an error ends the connection.
func (a *API) describeMore(q *request, owners []*owner) iter.Seq[*configResource] {
	return func(yield func(*configResource) bool) {
		for part := range slices.Chunk(owners, topicsAtOnce) {
			// The client may read for longer than the cluster may take for an answer.
			ctx, cancel := context.WithTimeout(context.WithoutCancel(q.Context()), adminWithin)
			next := *q
			next.Request = q.WithContext(ctx)
			all, err := a.describeConfigs(&next, part...)
			cancel()
			if err != nil {
				_ = explain(a.Log, q.Request, err) // logs it; the response has begun
				panic(http.ErrAbortHandler)
			}
			for _, c := range all {
				if !yield(c) {
					return
				}
			}
		}
	}
}

func (a *API) listConfigsOfBrokers(q *request) (any, error) {
	resp, err := a.readCluster(q.Context(), q.cluster())
	if err != nil {
		return nil, err
	}
	var owners []*owner
	for i := range resp.Brokers {
		owners = append(owners, brokerOwner(resp.Brokers[i].NodeID))
	}
	all, err := a.describeConfigs(q, owners...)
	if err != nil {
		return nil, err
	}
	return newList("KafkaBrokerConfigList", q.link(q.cluster(), "brokers", "-", "configs"), all), nil
}

// readConfigs returns the configs of an owner, sorted by name, after it has checked the cluster.
func (a *API) readConfigs(q *request, o *owner) ([]*configResource, error) {
	resp, err := a.readCluster(q.Context(), q.cluster())
	if err != nil {
		return nil, err
	}
	if o.kind == kmsg.ConfigResourceTypeBroker && o.name != "" && !hasBroker(resp, o.name) {
		return nil, notFound("Broker %s cannot be found.", o.name)
	}
	return a.describeConfigs(q, o)
}

func hasBroker(m *kmsg.MetadataResponse, id string) bool {
	return slices.ContainsFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool {
		return strconv.Itoa(int(b.NodeID)) == id
	})
}

// describeConfigs returns the configs of several owners, in this order.
func (a *API) describeConfigs(q *request, owners ...*owner) ([]*configResource, error) {
	if len(owners) == 0 {
		return nil, nil
	}
	configsRequest := kmsg.NewPtrDescribeConfigsRequest()
	configsRequest.IncludeSynonyms = true
	for _, o := range owners {
		resource := kmsg.NewDescribeConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = o.kind, o.name
		configsRequest.Resources = append(configsRequest.Resources, resource)
	}
	resp, err := configsRequest.RequestWith(q.Context(), a.producer.Client)
	if err != nil {
		return nil, err
	}
	byName := map[string]*kmsg.DescribeConfigsResponseResource{}
	for i := range resp.Resources {
		byName[resp.Resources[i].ResourceName] = &resp.Resources[i]
	}
	var out []*configResource
	for _, o := range owners {
		described := byName[o.name]
		if described == nil {
			continue
		}
		err := cluster.CheckCode(described.ErrorCode, described.ErrorMessage)
		if o.listed && errors.Is(err, kerr.UnknownTopicOrPartition) {
			continue
		}
		if err != nil {
			return nil, err
		}
		slices.SortFunc(described.Configs, func(a, b kmsg.DescribeConfigsResponseResourceConfig) int {
			return cmp.Compare(a.Name, b.Name)
		})
		for i := range described.Configs {
			out = append(out, o.describe(q, &described.Configs[i]))
		}
	}
	return out, nil
}

func (o *owner) describe(
	q *request, c *kmsg.DescribeConfigsResponseResourceConfig,
) *configResource {
	cluster := q.cluster()
	out := &configResource{
		resource: resource{o.single, metadata{
			q.link(slices.Concat([]string{cluster}, o.path, []string{c.Name})...),
			resourceName(cluster, slices.Concat(o.label, []string{c.Name})...)}},
		Cluster:   cluster,
		Name:      c.Name,
		Value:     c.Value,
		ReadOnly:  c.ReadOnly,
		Sensitive: c.IsSensitive,
		Source:    c.Source.String(),
		Synonyms:  []synonym{},
		Default:   c.Source == kmsg.ConfigSourceDefaultConfig,
	}
	for _, s := range c.ConfigSynonyms {
		out.Synonyms = append(out.Synonyms, synonym{s.Name, s.Value, s.Source.String()})
	}
	switch {
	case o.kind == kmsg.ConfigResourceTypeTopic:
		out.Topic = o.name
	case o == allBrokers:
		out.Type = "BROKER"
	default:
		id, _ := strconv.ParseInt(o.name, 10, 32) // brokerOwner has made the name from a number
		out.Broker = new(int32(id))
	}
	return out
}

// configChange is the new value of a config, or its removal.
type configChange struct {
	Name      string    `json:"name"`
	Value     *anyValue `json:"value"`
	Operation string    `json:"operation"`
}

func (a *API) updateConfig(q *request) (any, error) {
	o, err := q.owner()
	if err != nil {
		return nil, err
	}
	var body struct {
		Value *anyValue `json:"value"`
	}
	if err := q.readBody(&body, invalidPayload("Request body is empty. Data is required.")); err != nil {
		return nil, err
	}
	return a.changeConfig(q, o, configChange{Value: body.Value, Operation: "SET"})
}

func (a *API) resetConfig(q *request) (any, error) {
	o, err := q.owner()
	if err != nil {
		return nil, err
	}
	return a.changeConfig(q, o, configChange{Operation: "DELETE"})
}

// changeConfig changes the config in the path. It must exist, except for a new default of all
// brokers.
func (a *API) changeConfig(q *request, o *owner, change configChange) (any, error) {
	change.Name = q.PathValue("name")
	all, err := a.readConfigs(q, o)
	if err != nil {
		return nil, err
	}
	isNewDefault := o == allBrokers && change.Operation == "SET"
	if findConfig(all, change.Name) == nil && !isNewDefault {
		return nil, notFound("Config %s cannot be found for %s %s in cluster %s.",
			change.Name, o.kind, o.name, q.cluster())
	}
	return noContent, a.alterConfigs(q.Context(), o, []configChange{change}, false)
}

func (a *API) changeConfigs(q *request) (any, error) {
	o, err := q.owner()
	if err != nil {
		return nil, err
	}
	var body struct {
		Data     []configChange `json:"data"`
		Validate bool           `json:"validate_only"`
	}
	if err := q.readBody(&body, invalidPayload("Request body is empty. Data is required.")); err != nil {
		return nil, err
	}
	if body.Data == nil {
		return nil, missingField("data")
	}
	var names []string
	for _, change := range body.Data {
		names = append(names, change.Name)
	}
	audit.Describe(q.Context(), audit.Request{Details: []string{strings.Join(names, ",")}, OnlyValidates: body.Validate})
	all, err := a.readConfigs(q, o)
	if err != nil {
		return nil, err
	}
	for _, change := range body.Data {
		if findConfig(all, change.Name) == nil && o != allBrokers {
			return nil, notFound("Config %s cannot be found for %s %s in cluster %s.",
				change.Name, o.kind, o.name, q.cluster())
		}
	}
	return noContent, a.alterConfigs(q.Context(), o, body.Data, body.Validate)
}

// alterConfigs changes several configs of an owner, or only checks the changes.
func (a *API) alterConfigs(
	ctx context.Context, o *owner, changes []configChange, validate bool,
) error {
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = o.kind, o.name
	for _, change := range changes {
		c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		c.Name, c.Value = change.Name, (*string)(change.Value)
		switch change.Operation {
		case "SET", "":
			c.Op = kmsg.IncrementalAlterConfigOpSet
		case "DELETE":
			c.Op = kmsg.IncrementalAlterConfigOpDelete
		default:
			return badRequest("The operation %q of config %s is not SET or DELETE",
				change.Operation, change.Name)
		}
		resource.Configs = append(resource.Configs, c)
	}
	r := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r.ValidateOnly = validate
	r.Resources = append(r.Resources, resource)
	resp, err := r.RequestWith(ctx, a.producer.Client)
	if err != nil {
		return err
	}
	return cluster.CheckCode(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}
