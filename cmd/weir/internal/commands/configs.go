package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/internal/text/quantity"
)

// setting is a setting of a topic.
type setting struct {
	Topic   string  `json:"topic"`
	Name    string  `json:"name"`
	Value   *string `json:"value"`
	Default bool    `json:"default"`
}

// Configs prints the settings of topics that differ from the defaults. If all is set, it also
// prints the defaults. Without names, it prints the settings of all topics.
func (s *Session) Configs(ctx context.Context, topics []string, all bool) error {
	if len(topics) == 0 {
		listed, err := s.listTopics(ctx)
		if err != nil {
			return err
		}
		topics = listed.Names()
		s.WarnIfTopicsHidden(ctx, "listed")
	}
	settings := []setting{}
	for some := range slices.Chunk(topics, 1000) { // responses have a limited size
		resources, err := s.admin.DescribeTopicConfigs(ctx, some...)
		if err != nil {
			return s.denied(err, "DescribeConfigs on "+describeTopics(some))
		}
		for _, described := range resources {
			if errors.Is(described.Err, kerr.UnknownTopicOrPartition) {
				return s.noTopic(ctx, described.Name)
			}
			if described.Err != nil {
				return fmt.Errorf("topic %s at %s: %w", described.Name, s.Server,
					s.denied(reason(described.Err, described.ErrMessage), "DescribeConfigs on topic "+described.Name))
			}
			for _, c := range described.Configs {
				changed := c.Source == kmsg.ConfigSourceDynamicTopicConfig
				if changed || all {
					settings = append(settings, setting{
						Topic:   described.Name,
						Name:    c.Key,
						Value:   c.Value,
						Default: !changed,
					})
				}
			}
		}
	}
	slices.SortFunc(settings, func(a, b setting) int {
		return strings.Compare(a.Topic+"\x00"+a.Name, b.Topic+"\x00"+b.Name)
	})
	t := table{columns: []string{"TOPIC", "SETTING", "VALUE", "FROM"}, values: settings,
		title: fmt.Sprintf("%s: %s of %s", s.Server, quantity.Of(len(settings), "config"), quantity.Of(len(topics), "topic"))}
	for _, c := range settings {
		value, source := "", "topic"
		if c.Value != nil {
			value = *c.Value
		}
		if c.Default {
			source = "default"
		}
		t.rows = append(t.rows, []string{c.Topic, c.Name, value, source})
	}
	return s.print(t)
}

// ChangeConfigs changes settings of a topic. Each change is name=value, or name= for the default.
func (s *Session) ChangeConfigs(ctx context.Context, topic string, changes []string) error {
	var alter []kadm.AlterConfig
	for _, text := range changes {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return fmt.Errorf("invalid config change %q: use name=value, or name= to restore the default", text)
		}
		value = config.ParseAmount(name, value)
		c := kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value}
		if value == "" {
			c.Op = kadm.DeleteConfig
			c.Value = nil
		}
		alter = append(alter, c)
	}
	change := s.admin.AlterTopicConfigs
	if s.DryRun {
		change = s.admin.ValidateAlterTopicConfigs
	}
	results, err := change(ctx, alter, topic)
	if err != nil {
		return s.denied(err, "AlterConfigs on topic "+topic)
	}
	for _, r := range results {
		if errors.Is(r.Err, kerr.UnknownTopicOrPartition) {
			return s.noTopic(ctx, topic)
		}
		if r.Err != nil {
			return fmt.Errorf("topic %s at %s was not changed: %w", topic, s.Server,
				s.denied(reason(r.Err, r.ErrMessage), "AlterConfigs on topic "+topic))
		}
	}
	if s.DryRun {
		return s.showChanges(topic, alter)
	}
	if err := s.Configs(ctx, []string{topic}, false); err != nil {
		return fmt.Errorf("topic %s was changed, but its configs cannot be shown: %w", topic, err)
	}
	return nil
}

// showChanges prints the changes of a dry run.
func (s *Session) showChanges(topic string, changes []kadm.AlterConfig) error {
	t := table{columns: []string{"TOPIC", "SETTING", "NEW VALUE"},
		title: fmt.Sprintf("%s: %s of topic %s would be changed", s.Server, quantity.Of(len(changes), "config"), topic)}
	var settings []setting
	for _, c := range changes {
		settings = append(settings, setting{Topic: topic, Name: c.Name, Value: c.Value, Default: c.Value == nil})
		t.rows = append(t.rows, []string{topic, c.Name, *cmp.Or(c.Value, new("the default"))})
	}
	t.values = s.markDryRun(map[string]any{"changed": topic, "settings": settings})
	return s.print(t)
}

func describeTopics(names []string) string {
	if len(names) == 1 {
		return "topic " + names[0]
	}
	return "each topic"
}
