package policy

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// The rules apply to the values that a topic gets, which include the cluster's defaults. The filter
// learns them from a CreateTopics request that only validates. It is sent as the client, and unlike
// the brokers' configs it needs no permission on the cluster.

// checkNewTopics returns the rejections of topics to create, by name. As with Kafka's
// CreateTopicPolicy, the cluster's own error comes first, such as TOPIC_ALREADY_EXISTS.
func (f *Filter) checkNewTopics(x *filter.Exchange, topics []kmsg.CreateTopicsRequestTopic) (map[string]rejection, error) {
	doubtful := slices.DeleteFunc(slices.Clone(topics), func(t kmsg.CreateTopicsRequestTopic) bool {
		return f.ruleForName(t.Topic) == "" && f.ruleForValues(requestedValues(&t)) == ""
	})
	results, err := validate(x, doubtful)
	if err != nil {
		return nil, err
	}
	rejections := map[string]rejection{}
	for _, t := range doubtful {
		result := results[t.Topic]
		if result.ErrorCode != 0 {
			// It is not forwarded, because the error may have ended by then.
			rejections[t.Topic] = rejection{t.Topic, protocol.Code(result.ErrorCode), result.ErrorMessage}
			continue
		}
		v := requestedValues(&t)
		v.complete(&result)
		if rule := cmp.Or(f.ruleForName(t.Topic), f.ruleForValues(v)); rule != "" {
			rejections[t.Topic] = violation(t.Topic, rule)
		}
	}
	return rejections, nil
}

// complete adds the values that a validation has revealed.
func (v *topicValues) complete(result *kmsg.CreateTopicsResponseTopic) {
	if result.NumPartitions > 0 {
		v.partitions = int64(result.NumPartitions)
	}
	if result.ReplicationFactor > 0 {
		v.replicas = int64(result.ReplicationFactor)
	}
	v.inherited = map[string]*string{}
	for _, c := range result.Configs {
		v.inherited[c.Name] = c.Value
	}
}

func (f *Filter) checkAutoCreation(x *filter.Exchange, missing []string) (refused []string, err error) {
	rejections, err := f.checkNewTopics(x, withDefaults(missing...))
	for name, r := range rejections {
		if r.code == protocol.PolicyViolation && r.message != nil && f.cfg.Log != nil && f.logged.IsNew(time.Now(), time.Minute, name) {
			f.cfg.Log.Warn("a topic is not auto-created", "topic", name, "client", x.ClientID, "rule", *r.message)
		}
	}
	return slices.Collect(maps.Keys(rejections)), err
}

// checkDefault rejects a request with a broker's retention that existing topics would inherit against the rule.
func (f *Filter) checkDefault(retention *string) error {
	if retention == nil {
		return nil
	}
	if rule := f.ruleForRetention(topicValues{own: overrides{retentionConfig: retention}}); rule != "" {
		return filter.Refuse(protocol.PolicyViolation, "Topics inherit "+defaultRetentionConfig+", and "+rule)
	}
	return nil
}

// checkOverrides checks the configs that an existing topic will have.
func (f *Filter) checkOverrides(x *filter.Exchange, topic string, own overrides) (rejection, error) {
	v := topicValues{own: own}
	if own[retentionConfig] == nil && f.ruleForRetention(v) != "" {
		// Only a new name can be validated. With this one, prefixes of ACLs and routes still match.
		name := topic + "-defaults"
		results, err := validate(x, withDefaults(name))
		if err != nil {
			return rejection{}, err
		}
		result := results[name]
		v.complete(&result)
	}
	return violation(topic, f.ruleForRetention(v)), nil
}

// checkChanges checks the configs that a topic will have after an incremental change.
func (f *Filter) checkChanges(
	x *filter.Exchange, topic string, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig,
) (rejection, error) {
	changes = slices.DeleteFunc(slices.Clone(changes), func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
		return c.Name != retentionConfig && c.Name != cleanupConfig
	})
	if len(changes) == 0 || f.cfg.MaxRetentionMs == 0 {
		return rejection{}, nil
	}
	resp, err := x.Ask(&kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{retentionConfig, cleanupConfig},
	}}})
	if err != nil {
		return rejection{}, err
	}
	own := overrides{}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if r.ErrorCode != 0 {
			return rejection{topic, protocol.Code(r.ErrorCode), r.ErrorMessage}, nil
		}
		for _, c := range r.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig || c.Name == cleanupConfig {
				own[c.Name] = c.Value
			}
		}
	}
	for _, c := range changes {
		changesDeletion := c.Value != nil && strings.Contains(*c.Value, "delete")
		switch {
		case c.Op == kmsg.IncrementalAlterConfigOpDelete:
			own[c.Name] = nil
		case c.Op == kmsg.IncrementalAlterConfigOpSet, c.Op == kmsg.IncrementalAlterConfigOpAppend && changesDeletion:
			own[c.Name] = c.Value
		case c.Op == kmsg.IncrementalAlterConfigOpSubtract && changesDeletion:
			own[c.Name] = new(string)
		}
	}
	return f.checkOverrides(x, topic, own)
}

func withDefaults(names ...string) (topics []kmsg.CreateTopicsRequestTopic) {
	for _, name := range names {
		topics = append(topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: unknown, ReplicationFactor: unknown})
	}
	return topics
}

// validate returns the cluster's results for the creation of topics, by name, and creates none. A
// cluster before Kafka 2.4 reveals no values.
func validate(x *filter.Exchange, topics []kmsg.CreateTopicsRequestTopic) (map[string]kmsg.CreateTopicsResponseTopic, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	version, err := validationVersion(x)
	if err != nil {
		return nil, err
	}
	// Later filters and routes change a request in place, so they get a deep copy.
	q := &kmsg.CreateTopicsRequest{Version: version}
	original := kmsg.CreateTopicsRequest{Version: version, Topics: topics, TimeoutMillis: 30000, ValidateOnly: true}
	encoded, err := protocol.Append(nil, &original)
	if err == nil {
		err = q.ReadFrom(encoded)
	}
	if err != nil {
		return nil, err
	}
	resp, err := x.Ask(q)
	if refused, ok := errors.AsType[*filter.Refused](err); ok { // it must not fail a Metadata request
		resp = filter.Refusal(&original, refused.Code, refused.Why)
	} else if err != nil {
		return nil, err
	}
	results := map[string]kmsg.CreateTopicsResponseTopic{}
	for _, t := range resp.(*kmsg.CreateTopicsResponse).Topics {
		results[t.Topic] = t
	}
	return results, nil
}

// validationVersion returns the version of CreateTopics with which the cluster reveals most.
func validationVersion(x *filter.Exchange) (int16, error) {
	const withValidateOnly, withValues = 1, 5
	if x.Key == int16(kmsg.CreateTopics) && x.Version >= withValues {
		return withValues, nil
	}
	resp, err := x.Ask(kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return 0, err
	}
	for _, a := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		if a.ApiKey == int16(kmsg.CreateTopics) && a.MaxVersion >= withValidateOnly {
			return min(a.MaxVersion, withValues), nil
		}
	}
	return 0, errors.New("cannot check a topic against the policy: the cluster does not validate CreateTopics")
}
