package mirror

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/remote/source"
	"weir/config"
	"weir/controller"
	"weir/protocol"
)

// settingsInterval is the time between two looks at the settings of all topics.
const settingsInterval = 15 * time.Second

// copySettings changes the settings of followed topics that the source has changed.
func (c *copier) copySettings(
	ctx context.Context, img *controller.Image, topics map[string]*source.Topic, states map[string]string,
) error {
	if time.Since(c.settingsAt) < settingsInterval {
		return nil
	}
	var names []string
	for name := range states {
		if topics[name] != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	settings, _, err := c.readSettings(ctx, img, names)
	if err != nil {
		return err
	}
	for _, name := range names {
		if c.denied[name] {
			continue
		}
		changes := changedSettings(settings[name], c.settings[name], img.Config(controller.TopicConfig, name))
		if err := c.alterTopic(ctx, name, changes); err != nil {
			return err
		}
	}
	c.settings = settings
	c.settingsAt = time.Now()
	return nil
}

// readSettings returns the settings of topics at the source that differ from the defaults of this
// cluster. Topics thus keep the settings that they have from the brokers of the source, such as its
// retention.
func (c *copier) readSettings(
	ctx context.Context, img *controller.Image, topics []string,
) (settings map[string]map[string]string, denied []string, err error) {
	settings, denied, err = c.source.AllSettings(ctx, topics)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range topics {
		delete(c.denied, name)
	}
	for _, name := range denied {
		c.denied[name] = true
	}
	l := img.Layers(c.cfg.Settings, c.cfg.NodeID)
	defaults := map[string]string{}
	for _, d := range l.DescribeTopic(nil, false, false) {
		defaults[d.Name] = d.Value
	}
	for _, values := range settings {
		maps.DeleteFunc(values, func(name, value string) bool {
			s := config.Lookup(config.TopicScope, name)
			return s == nil || !s.Honoured || !controller.CopiesSetting(name) ||
				s.Canonical(value) == defaults[name]
		})
	}
	return settings, denied, nil
}

// changedSettings returns the changes that give a topic the settings of the source. now and before
// are those of the source, and here those of this cluster. A setting that only this cluster has
// stays, unless the source had it before.
func changedSettings(
	now, before, here map[string]string,
) (changes []kmsg.IncrementalAlterConfigsRequestResourceConfig) {
	for _, name := range slices.Sorted(maps.Keys(now)) {
		value := now[name]
		if had, ok := here[name]; controller.CopiesSetting(name) && (!ok || had != value) {
			change := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
			change.Name = name
			change.Value = &value
			changes = append(changes, change)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		_, still := now[name]
		if _, ok := here[name]; ok && !still && controller.CopiesSetting(name) {
			change := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
			change.Name = name
			change.Op = kmsg.IncrementalAlterConfigOpDelete
			changes = append(changes, change)
		}
	}
	return changes
}

// alterTopic changes settings of a topic. If this cluster refuses them together, each is changed by
// itself. A refused setting is tried again after others were accepted, because it may need them:
// local.retention.ms must not exceed retention.ms.
func (c *copier) alterTopic(
	ctx context.Context, topic string, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig,
) error {
	if len(changes) == 0 || sameChanges(changes, c.refused[topic]) {
		return nil
	}
	refused, err := alterTopics(ctx, c.cfg.Controller, []string{topic}, changes...)
	if err != nil {
		return err
	}
	if refused == "" {
		delete(c.refused, topic)
		return nil
	}
	rest := changes
	reasons := map[string]string{}
	for before := len(rest) + 1; len(rest) < before; {
		before = len(rest)
		var left []kmsg.IncrementalAlterConfigsRequestResourceConfig
		for _, change := range rest {
			why, err := alterTopics(ctx, c.cfg.Controller, []string{topic}, change)
			if err != nil {
				return err
			}
			if why != "" {
				reasons[change.Name] = why
				left = append(left, change)
			}
		}
		rest = left
	}
	c.refused[topic] = rest
	for _, change := range rest {
		c.logOnce(settingLeftOut+change.Name, topic, "reason", reasons[change.Name])
	}
	return nil
}

// settingLeftOut begins the message about a setting of the source that this cluster refuses.
const settingLeftOut = "skipped a config of a followed topic: "

func sameChanges(a, configs []kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
	return slices.EqualFunc(a, configs, func(a, b kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
		return a.Name == b.Name && a.Op == b.Op &&
			(a.Value == nil) == (b.Value == nil) && (a.Value == nil || *a.Value == *b.Value)
	})
}

// alterTopics changes settings of topics. message is the reason if the controller has refused them.
func alterTopics(
	ctx context.Context, to Controller, topics []string,
	changes ...kmsg.IncrementalAlterConfigsRequestResourceConfig,
) (message string, err error) {
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Version = q.MaxVersion()
	for _, topic := range topics {
		resource := kmsg.NewIncrementalAlterConfigsRequestResource()
		resource.ResourceType = kmsg.ConfigResourceTypeTopic
		resource.ResourceName = topic
		resource.Configs = changes
		q.Resources = append(q.Resources, resource)
	}
	resp, err := to.Submit(ctx, q)
	if err != nil {
		return "", err
	}
	response, ok := resp.(*kmsg.IncrementalAlterConfigsResponse)
	if !ok {
		return "", protocol.UnknownServerError
	}
	var refused []string
	for i := range response.Resources {
		a := &response.Resources[i]
		switch {
		case a.ErrorCode == 0:
		case a.ErrorMessage != nil:
			refused = append(refused, *a.ErrorMessage)
		default:
			refused = append(refused, protocol.Code(a.ErrorCode).String())
		}
	}
	return strings.Join(refused, "; "), nil
}
