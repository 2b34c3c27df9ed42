package peek

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/config"
	"weir/internal/report/permits"
)

// retentionConfigs are the configs of a topic that decide which records brokers may delete or truncate. Others, such
// as segment.ms, only decide how soon they do it. A lower min.insync.replicas or a later flush affects only how
// safely new records are stored.
var retentionConfigs = []string{"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms",
	"min.compaction.lag.ms", "remote.storage.enable", uncleanElection}

const uncleanElection = "unclean.leader.election.enable"

// retentionConfigOf returns the topic config that a change sets or supplies the default of, or "" if it is none of
// retentionConfigs.
func retentionConfigOf(change client.ConfigChange) string {
	for _, name := range retentionConfigs {
		isDefault := slices.ContainsFunc(synonymsOf(name), func(s config.Synonym) bool { return s.Name == change.Name })
		if change.Kind == client.TopicResource && change.Name == name || change.Kind == client.BrokerResource && isDefault {
			return name
		}
	}
	return ""
}

func synonymsOf(name string) []config.Synonym { return config.Lookup(config.TopicScope, name).Synonyms }

// AffectsRetention reports whether some value of a change's config can make records deletable.
func AffectsRetention(change client.ConfigChange) bool { return retentionConfigOf(change) != "" }

// layers has the values of configs in each source, for a topic and a broker that stores it.
type layers map[layerKey]string

type layerKey struct {
	Source kmsg.ConfigSource
	Name   string
}

// add adds the values that decide about retention.
func (l layers) add(entries []client.ConfigEntry) {
	for _, e := range entries {
		isRelevant := slices.Contains(retentionConfigs, e.Name) ||
			AffectsRetention(client.ConfigChange{Kind: client.BrokerResource, Name: e.Name})
		for _, s := range e.ConfigSynonyms {
			if isRelevant && s.Value != nil {
				l[layerKey{s.Source, s.Name}] = *s.Value
			}
		}
	}
}

// value returns the effective value of a topic config.
func (l layers) value(name string) (value string, isKnown bool) {
	if own, ok := l[layerKey{kmsg.ConfigSourceDynamicTopicConfig, name}]; ok {
		return own, true
	}
	for _, source := range []kmsg.ConfigSource{kmsg.ConfigSourceDynamicBrokerConfig,
		kmsg.ConfigSourceDynamicDefaultBrokerConfig, kmsg.ConfigSourceStaticBrokerConfig, kmsg.ConfigSourceDefaultConfig} {
		for _, s := range synonymsOf(name) {
			value, ok := l[layerKey{source, s.Name}]
			if n, err := strconv.ParseInt(value, 10, 32); err == nil && s.Times > 0 {
				value = strconv.FormatInt(max(n*s.Times, -1), 10)
			}
			if ok {
				return value, true
			}
		}
	}
	if len(synonymsOf(name)) == 0 {
		return config.Lookup(config.TopicScope, name).Default, true
	}
	return "", false
}

// with returns the layers after a change.
func (l layers) with(change client.ConfigChange) layers {
	after, key := maps.Clone(l), layerKey{change.Source(), change.Name}
	if delete(after, key); change.Value != nil {
		after[key] = *change.Value
	}
	return after
}

// noLimit is the value of a limit that deletes nothing.
const noLimit = math.MaxInt64

// limit returns a config that applies only under a cleanup policy. An unknown value may delete everything.
func (l layers) limit(policy, name string) int64 {
	value, _ := l.value(name)
	n, _ := strconv.ParseInt(value, 10, 64)
	if !l.has(policy) || n < 0 {
		return noLimit
	}
	return n
}

func (l layers) has(policy string) bool {
	value, _ := l.value("cleanup.policy")
	return strings.Contains(value, policy)
}

func (l layers) enables(name string) bool {
	value, _ := l.value(name)
	return strings.EqualFold(strings.TrimSpace(value), "true")
}

func (l layers) isTiered() bool { return l.enables("remote.storage.enable") }

// ofController returns the layers of a broker that a dedicated controller shares. Its own cannot be read.
func (l layers) ofController() layers {
	shared := maps.Clone(l)
	maps.DeleteFunc(shared, func(k layerKey, _ string) bool {
		return k.Source == kmsg.ConfigSourceDynamicBrokerConfig || k.Source == kmsg.ConfigSourceStaticBrokerConfig
	})
	return shared
}

// Loss says which records become deletable.
type Loss struct {
	ByAge, BySize bool
	Ms, Bytes     int64 // the new limits, if they are shorter
	ByCompaction  bool  // it begins, or removes records or tombstones earlier
	Remote        bool  // those in tiered storage
	ByElection    bool  // those that a replica lacks which is not in sync, and may now become the leader
	IsUnknown     bool  // the new value is a default that the user may not read
}

// add adds what is deletable after a change of the topic config name, and was not before.
func (l *Loss) add(name string, before, after layers) {
	if name == uncleanElection {
		l.ByElection = l.ByElection || after.enables(name) && !before.enables(name)
		return
	}
	if _, isKnown := after.value(name); !isKnown {
		l.IsUnknown = l.IsUnknown || before.has("delete") || name != "retention.ms"
		return
	}
	isShorter := func(policy, name string) bool { return after.limit(policy, name) < before.limit(policy, name) }
	if ms := after.limit("delete", "retention.ms"); isShorter("delete", "retention.ms") && (!l.ByAge || ms < l.Ms) {
		l.ByAge, l.Ms = true, ms
	}
	if n := after.limit("delete", "retention.bytes"); isShorter("delete", "retention.bytes") && (!l.BySize || n < l.Bytes) {
		l.BySize, l.Bytes = true, n
	}
	l.ByCompaction = l.ByCompaction || after.has("compact") && !before.has("compact") ||
		isShorter("compact", "delete.retention.ms") || isShorter("compact", "min.compaction.lag.ms")
	l.Remote = l.Remote || before.isTiered() && !after.isTiered()
}

// TopicLoss is what a change can delete in a topic.
type TopicLoss struct {
	Loss
	Topic string
	// Records and Unknown are set by CountLosses. Records counts offsets, so it is an upper bound.
	Records int64
	Unknown int // partitions that Records omits

	detail   kadm.TopicDetail // with only the partitions that are affected
	isTiered bool
}

// RetentionPlan says which records a change of a config makes deletable.
type RetentionPlan struct {
	Default Loss        // for a change of brokers: in topics that override nothing, also in future ones
	Topics  []TopicLoss // sorted, and only those with a loss
	Unread  int         // topics whose configs cannot be read
	// IsElection means that the change is of unclean elections. It puts the partitions in Offline at risk now.
	IsElection bool
	Offline    []client.TopicPartition // sorted
	// Basis differs if any config or topic that the plan relies on differs.
	Basis []string
}

// Loses reports whether the change can delete records, now or later.
func (p *RetentionPlan) Loses() bool { return p.Default != Loss{} || len(p.Topics)+p.Unread > 0 }

// PlanRetention plans a change for which AffectsRetention is true, in these topics. Each broker applies its own
// defaults and any can become a leader, so the shortest retention counts.
func PlanRetention(
	ctx context.Context, c *client.Client, change client.ConfigChange, topics kadm.TopicDetails,
) (*RetentionPlan, error) {
	brokers, err := readDefaults(ctx, c, change)
	if err != nil {
		return nil, err
	}
	name, plan := retentionConfigOf(change), &RetentionPlan{Basis: []string{fmt.Sprint(brokers)}}
	plan.IsElection = name == uncleanElection
	if plan.IsElection && len(brokers) > 0 && change.Source() != kmsg.ConfigSourceDynamicBrokerConfig {
		brokers = append(brokers, brokers[0].ofController())
	}
	if change.Kind == client.BrokerResource {
		for _, defaults := range brokers {
			plan.Default.add(name, defaults, defaults.with(change))
		}
		if plan.IsElection && !plan.Default.ByElection { // then no topic is affected, not even an unread one
			return plan, nil
		}
	}
	names := slices.DeleteFunc(topics.Names(), func(topic string) bool {
		return permits.LacksOnTopic(ctx, kmsg.ACLOperationDescribeConfigs, topic)
	})
	plan.Unread = len(topics)
	for d := range c.DescribeEach(ctx, client.TopicResource, names) {
		if d.Err != nil {
			continue
		}
		plan.Unread--
		t := TopicLoss{Topic: d.Name, detail: topics[d.Name]}
		if !plan.IsElection { // the active controller applies its own default to all partitions
			t.detail = storedOn(t.detail, change)
		}
		all := layersOf(d, brokers)
		for _, before := range all {
			t.add(name, before, before.with(change))
			t.isTiered = before.isTiered()
		}
		if t.Loss != (Loss{}) && len(t.detail.Partitions) > 0 {
			plan.Topics = append(plan.Topics, t)
			plan.Basis = append(plan.Basis, fmt.Sprint(t.Topic, t.detail.ID, all[0], t.Loss))
			for _, p := range t.detail.Partitions.Sorted() {
				if t.ByElection && p.Leader < 0 {
					plan.Offline = append(plan.Offline, client.TopicPartition{Topic: t.Topic, Partition: p.Partition})
				}
			}
		}
	}
	return plan, ctx.Err()
}

// readDefaults returns the layers of the running brokers that a change affects. For a change of a topic, it omits
// those that cannot be read.
func readDefaults(ctx context.Context, c *client.Client, change client.ConfigChange) (all []layers, err error) {
	isOptional := change.Kind == client.TopicResource
	if isOptional && permits.LacksOnCluster(ctx, kmsg.ACLOperationDescribeConfigs) {
		return nil, nil
	}
	ids := []string{change.Resource}
	if change.Source() != kmsg.ConfigSourceDynamicBrokerConfig {
		brokers, err := c.Brokers(ctx)
		if err != nil {
			return nil, err
		}
		ids = nil
		for _, b := range brokers {
			ids = append(ids, strconv.Itoa(int(b.ID)))
		}
		slices.Sort(ids)
	}
	if isOptional {
		var cancel context.CancelFunc
		ctx, cancel = c.WithTimeout(ctx, detailTimeout)
		defer cancel()
	}
	for d := range c.DescribeEach(ctx, client.BrokerResource, ids) {
		if d.Err == nil {
			all = append(all, layers{})
			all[len(all)-1].add(d.Entries)
		}
		err = cmp.Or(err, d.Err)
	}
	if isOptional {
		return all, nil
	}
	return all, err
}

// layersOf returns the layers of a topic on each of some brokers. Without brokers, it returns what the topic's
// description reveals. That lacks an overridden default which is set in hours or minutes.
func layersOf(topic client.Described, brokers []layers) (all []layers) {
	described := layers{}
	described.add(topic.Entries)
	if len(brokers) == 0 {
		for _, e := range topic.Entries {
			if !slices.Contains(retentionConfigs, e.Name) {
				continue
			}
			if _, isKnown := described.value(e.Name); !isKnown {
				described[layerKey{kmsg.ConfigSourceDefaultConfig, synonymsOf(e.Name)[0].Name}] = e.Text()
			}
		}
		return []layers{described}
	}
	maps.DeleteFunc(described, func(k layerKey, _ string) bool { return k.Source != kmsg.ConfigSourceDynamicTopicConfig })
	for _, defaults := range brokers {
		all = append(all, maps.Clone(defaults))
		maps.Copy(all[len(all)-1], described)
	}
	return all
}

// storedOn returns a topic with only the partitions of the broker that a change is for, if it is for one.
func storedOn(t kadm.TopicDetail, change client.ConfigChange) kadm.TopicDetail {
	if id, err := strconv.Atoi(change.Resource); err == nil && change.Kind == client.BrokerResource {
		t.Partitions = maps.Clone(t.Partitions)
		maps.DeleteFunc(t.Partitions, func(_ int32, p kadm.PartitionDetail) bool {
			return !slices.Contains(p.Replicas, int32(id))
		})
	}
	return t
}
