package source

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// maxDescribed is the number of topics in a DescribeConfigs request. The response has some 30
// settings of each topic.
const maxDescribed = 200

// Settings returns the settings of each topic that are not Kafka's defaults: they were set for the
// topic, or for all topics of the source. denied has the topics whose settings the user may not
// describe.
func (c *Client) Settings(
	ctx context.Context, topics []string,
) (settings map[string]map[string]string, denied []string, err error) {
	return c.readSettings(ctx, topics, changedSettings)
}

// AllSettings returns the effective settings of each topic, with those that it has from its broker
// and with defaults. denied has the topics whose settings the user may not describe.
func (c *Client) AllSettings(
	ctx context.Context, topics []string,
) (settings map[string]map[string]string, denied []string, err error) {
	return c.readSettings(ctx, topics, allSettings)
}

// settingsFilter returns the wanted settings of a topic, from a response of the given version.
type settingsFilter func(
	version int16, all []kmsg.DescribeConfigsResponseResourceConfig,
) map[string]string

// readSettings reads the settings of topics.
func (c *Client) readSettings(
	ctx context.Context, topics []string, filter settingsFilter,
) (settings map[string]map[string]string, denied []string, err error) {
	settings = make(map[string]map[string]string, len(topics))
	var mu sync.Mutex
	var wg sync.WaitGroup
	slots := make(chan struct{}, max(1, len(c.brokerIDs())))
	for some := range slices.Chunk(topics, maxDescribed) {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			r, failure := c.describeTopics(ctx, some)
			mu.Lock()
			defer mu.Unlock()
			if failure != nil {
				err = failure
				return
			}
			for i := range r.Resources {
				t := &r.Resources[i]
				switch protocol.Code(t.ErrorCode) {
				case protocol.None:
					settings[t.ResourceName] = filter(r.Version, t.Configs)
				case protocol.TopicAuthorizationFailed, protocol.ClusterAuthorizationFailed:
					denied = append(denied, t.ResourceName)
				}
			}
		})
	}
	wg.Wait()
	slices.Sort(denied)
	return settings, denied, err
}

// describeTopics asks any broker for the settings of some topics.
func (c *Client) describeTopics(
	ctx context.Context, topics []string,
) (r *kmsg.DescribeConfigsResponse, err error) {
	err = c.retry(ctx, func() (bool, error) {
		resp, err := c.requestFromAny(ctx, func() kmsg.Request {
			q := kmsg.NewPtrDescribeConfigsRequest()
			for _, name := range topics {
				t := kmsg.NewDescribeConfigsRequestResource()
				t.ResourceType = kmsg.ConfigResourceTypeTopic
				t.ResourceName = name
				q.Resources = append(q.Resources, t)
			}
			return q
		})
		if err != nil {
			return false, err
		}
		r = resp.(*kmsg.DescribeConfigsResponse)
		return true, nil
	})
	return r, err
}

// changedSettings returns the settings that are not defaults.
func changedSettings(
	version int16, all []kmsg.DescribeConfigsResponseResourceConfig,
) map[string]string {
	changed := map[string]string{}
	for i := range all {
		s := &all[i]
		isSet := s.Source != kmsg.ConfigSourceDefaultConfig
		if version == 0 {
			isSet = !s.IsDefault
		}
		if isSet && s.Value != nil {
			changed[s.Name] = *s.Value
		}
	}
	return changed
}

// allSettings returns all settings that have a value.
func allSettings(_ int16, all []kmsg.DescribeConfigsResponseResourceConfig) map[string]string {
	values := map[string]string{}
	for i := range all {
		if all[i].Value != nil {
			values[all[i].Name] = *all[i].Value
		}
	}
	return values
}
