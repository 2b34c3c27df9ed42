package policy

import (
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The functions of this file return the rule that something breaks, or "".

func (f *Filter) ruleForTopic(t *kmsg.CreateTopicsRequestTopic) string {
	partitions := int64(t.NumPartitions)
	replication := int64(t.ReplicationFactor)
	if len(t.ReplicaAssignment) > 0 {
		partitions = int64(len(t.ReplicaAssignment))
		replication = int64(len(t.ReplicaAssignment[0].Replicas))
	}
	c := &f.cfg
	if f.names != nil && !f.names.MatchString(t.Topic) {
		return fmt.Sprintf("A topic's name must match %s.", c.Names)
	}
	rule := ruleForCount("partitions", partitions, int64(c.MinPartitions), int64(c.MaxPartitions))
	if rule != "" {
		return rule
	}
	rule = ruleForCount("replicas", replication, int64(c.MinReplication), int64(c.MaxReplication))
	if rule != "" {
		return rule
	}
	for _, s := range t.Configs {
		if rule := f.ruleForSetting(s.Name, s.Value); rule != "" {
			return rule
		}
	}
	return ""
}

// ruleForCount checks the number of a topic's partitions or replicas. The cluster's default, -1, is
// unknown to the proxy and breaks no rule.
func ruleForCount(what string, n, least, most int64) string {
	switch {
	case n < 0:
	case n < least:
		return fmt.Sprintf("A topic must have at least %d %s.", least, what)
	case most > 0 && n > most:
		return fmt.Sprintf("A topic must have at most %d %s.", most, what)
	}
	return ""
}

// ruleForResource checks a setting of a resource. Only the settings of topics have rules.
func (f *Filter) ruleForResource(resource kmsg.ConfigResourceType, name string, value *string) string {
	if resource != kmsg.ConfigResourceTypeTopic {
		return ""
	}
	return f.ruleForSetting(name, value)
}

// ruleForSetting checks a setting of a topic.
func (f *Filter) ruleForSetting(name string, value *string) string {
	if name != "retention.ms" || value == nil || f.cfg.MaxRetentionMs == 0 {
		return ""
	}
	n, err := strconv.ParseInt(*value, 10, 64)
	if err == nil && (n < 0 || n > f.cfg.MaxRetentionMs) { // -1 keeps records forever
		return fmt.Sprintf("retention.ms must be at most %d.", f.cfg.MaxRetentionMs)
	}
	return ""
}
