package policy

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The configs on which the rule for retention depends.
const (
	retentionConfig        = "retention.ms"
	cleanupConfig          = "cleanup.policy"
	defaultRetentionConfig = "log.retention.ms" // of brokers
)

// unknown is the count with which a request asks for the cluster's default, and with which a
// response withholds it.
const unknown = -1

// overrides are the configs that a topic sets itself. A nil value sets nothing.
type overrides map[string]*string

// topicValues is what is known of a topic. An unknown value breaks every rule that depends on it,
// so a topic that passes needs no lookup of the cluster's defaults.
type topicValues struct {
	partitions, replicas int64
	own                  overrides
	inherited            map[string]*string
}

func requestedValues(t *kmsg.CreateTopicsRequestTopic) topicValues {
	v := topicValues{partitions: int64(t.NumPartitions), replicas: int64(t.ReplicationFactor), own: overrides{}}
	if len(t.ReplicaAssignment) > 0 {
		v.partitions = int64(len(t.ReplicaAssignment))
		v.replicas = int64(len(t.ReplicaAssignment[0].Replicas))
	}
	for _, c := range t.Configs {
		v.own[c.Name] = c.Value
	}
	return v
}

const whyUnreadable = " (it takes Create and DescribeConfigs on the topic)"

// The functions below return the rule that something breaks, or "".

func (f *Filter) ruleForName(name string) string {
	if f.names != nil && !f.names.MatchString(name) {
		return fmt.Sprintf("A topic's name must match %s.", f.cfg.Names)
	}
	return ""
}

func (f *Filter) ruleForValues(v topicValues) string {
	c := &f.cfg
	return cmp.Or(
		ruleForCount("partitions", v.partitions, int64(c.MinPartitions), int64(c.MaxPartitions)),
		ruleForCount("replicas", v.replicas, int64(c.MinReplication), int64(c.MaxReplication)),
		f.ruleForRetention(v),
	)
}

func ruleForCount(what string, n, least, most int64) string {
	switch {
	case least <= 1 && most == 0: // every topic complies
	case n == unknown:
		return fmt.Sprintf("The number of %s is limited, and the cluster's default is unreadable%s. Specify the number.", what, whyUnreadable)
	case n < least:
		return fmt.Sprintf("A topic must have at least %d %s, not %d.", least, what, n)
	case most > 0 && n > most:
		return fmt.Sprintf("A topic must have at most %d %s, not %d.", most, what, n)
	}
	return ""
}

// ruleForRetention checks a topic's own retention.ms, or else the inherited one if the topic deletes
// by it. Every compacted topic inherits one, which has no effect.
func (f *Filter) ruleForRetention(v topicValues) string {
	most := f.cfg.MaxRetentionMs
	cleanup := cmp.Or(v.own[cleanupConfig], v.inherited[cleanupConfig])
	switch own, inherited := v.own[retentionConfig], v.inherited[retentionConfig]; {
	case most == 0:
	case own != nil:
		if !isWithin(*own, most) {
			return fmt.Sprintf("retention.ms must be at most %d.", most)
		}
	case cleanup != nil && !strings.Contains(*cleanup, "delete"):
	case inherited == nil:
		return fmt.Sprintf("retention.ms must be at most %d, and the cluster's default is unreadable%s. Set retention.ms.", most, whyUnreadable)
	case !isWithin(*inherited, most):
		return fmt.Sprintf("retention.ms must be at most %d, but the cluster's default is %s. Set retention.ms.", most, *inherited)
	}
	return ""
}

// isWithin reports whether a retention has a limit that is at most this one. -1 keeps records forever.
func isWithin(retention string, most int64) bool {
	n, err := strconv.ParseInt(strings.TrimSpace(retention), 10, 64)
	return err == nil && n >= 0 && n <= most
}
