package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/controller"
)

// Differs from Kafka: with emulate.version or zookeeper.connect, the topic configs that Kafka 4 has removed are
// accepted with a warning, but neither checked nor stored. A segment.bytes below 1 MiB is stored as
// internal.segment.bytes, and is described with that name after a start without these configs.

// translateConfigs rewrites a topic's configs in a request from the broker's config.Dialect, and logs those
// that do not take effect as given. The request must be authorized and a copy. fields returns a config's name,
// and the value that it is set to, or nil.
func translateConfigs[C any](s *Server, topic string, all []C, fields func(*C) (name, value *string)) []C {
	d := s.Config.Dialect()
	hasInternal := slices.ContainsFunc(all, func(c C) bool {
		name, _ := fields(&c)
		return *name == config.InternalSegmentBytes
	})
	var ignored []string
	kept := all[:0]
	for i := range all {
		switch name, value := fields(&all[i]); {
		case value == nil, hasInternal && *name == config.SegmentBytes:
		case d.Ignores(*name):
			ignored = append(ignored, *name)
			continue
		default:
			given := *value
			if *name, *value = d.Translate(*name, given); *value != given {
				s.Log.Warn("a topic config is read as another value", "topic", topic, "config", *name, "given", given, "value", *value)
			}
		}
		kept = append(kept, all[i])
	}
	if len(ignored) > 0 {
		s.Log.Warn("topic configs have no effect in Weir, and are not stored", "topic", topic, "configs", strings.Join(ignored, ","))
	}
	return kept
}

func (s *Server) translateCreation(t *kmsg.CreateTopicsRequestTopic) {
	t.Configs = translateConfigs(s, t.Topic, t.Configs,
		func(c *kmsg.CreateTopicsRequestTopicConfig) (name, value *string) { return &c.Name, c.Value })
}

func (s *Server) translateReplacements(all []kmsg.AlterConfigsRequestResource) {
	for i := range all {
		if r := &all[i]; int8(r.ResourceType) == controller.TopicConfig {
			r.Configs = translateConfigs(s, r.ResourceName, r.Configs,
				func(c *kmsg.AlterConfigsRequestResourceConfig) (name, value *string) { return &c.Name, c.Value })
		}
	}
}

func (s *Server) translateIncrements(all []kmsg.IncrementalAlterConfigsRequestResource) {
	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	for i := range all {
		r := &all[i]
		if int8(r.ResourceType) != controller.TopicConfig {
			continue
		}
		changes := func(name string) bool {
			return slices.ContainsFunc(r.Configs, func(c change) bool { return c.Name == name })
		}
		resizes := changes(config.SegmentBytes) && s.Config.Dialect().HasSmallSegments()
		r.Configs = translateConfigs(s, r.ResourceName, r.Configs, func(c *change) (name, value *string) {
			if c.Op != kmsg.IncrementalAlterConfigOpSet {
				return &c.Name, nil
			}
			return &c.Name, c.Value
		})
		// The previous size can be stored under the other name.
		for _, name := range []string{config.SegmentBytes, config.InternalSegmentBytes} {
			if resizes && !changes(name) {
				r.Configs = append(r.Configs, change{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
			}
		}
	}
}

// shownCreation is config.Dialect.Shown for the response to CreateTopics.
func (s *Server) shownCreation(t kmsg.CreateTopicsResponseTopic) kmsg.CreateTopicsResponseTopic {
	named := func(name string) func(kmsg.CreateTopicsResponseTopicConfig) bool {
		return func(c kmsg.CreateTopicsResponseTopicConfig) bool { return c.Name == name }
	}
	from, to := slices.IndexFunc(t.Configs, named(config.InternalSegmentBytes)), slices.IndexFunc(t.Configs, named(config.SegmentBytes))
	if from >= 0 && to >= 0 && s.Config.Dialect().HasSmallSegments() {
		t.Configs[to].Value, t.Configs[to].Source = t.Configs[from].Value, t.Configs[from].Source
		t.Configs = slices.Delete(t.Configs, from, from+1)
	}
	return t
}
