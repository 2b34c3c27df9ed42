package tools

import (
	"context"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

// topicsEvery is how often a consumer looks for new topics, as in Kafka (metadata.max.age.ms).
const topicsEvery = 5 * time.Minute

// inclusion is the value of --include: a Java regular expression for the names of topics.
type inclusion struct {
	matches pattern // nil if the client library can match the names itself
}

// options returns the options of a consumer that reads the topics.
func (i *inclusion) options(expr string) ([]kgo.Opt, error) {
	whole := "^(?:" + expr + ")$"
	if _, err := regexp.Compile(whole); err == nil {
		return []kgo.Opt{kgo.ConsumeRegex(), kgo.ConsumeTopics(whole)}, nil
	}
	var err error
	i.matches, err = compilePattern(expr)
	return nil, err
}

// follow adds topics to the consumer until ctx ends. It is needed for expressions that Go does not
// have, such as ^(?!test).*.
func (i *inclusion) follow(ctx context.Context, c *client.Client) {
	if i.matches == nil {
		return
	}
	for wait := time.Duration(0); ; {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
		wait = time.Second
		topics, err := c.Topics(ctx)
		if err != nil {
			continue
		}
		var names []string
		for _, t := range topics {
			if t.Topic != nil && !t.IsInternal && i.matches(*t.Topic) {
				names = append(names, *t.Topic)
			}
		}
		gone := slices.DeleteFunc(c.Client.GetConsumeTopics(), func(name string) bool {
			return slices.Contains(names, name)
		})
		c.Client.PurgeTopicsFromConsuming(gone...)
		c.Client.AddConsumeTopics(names...)
		wait = topicsEvery
	}
}
