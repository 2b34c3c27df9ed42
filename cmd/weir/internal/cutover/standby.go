package cutover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"time"

	"weir/client"
	"weir/config"
	"weir/internal/sys/steady"
)

// newFollower is a standby that follows the cluster, but has none of its topics. Either the cluster
// has no topics, or the standby has just begun to follow.
type newFollower struct {
	*Detacher
	// include matches the topics that the standby follows; nil for all.
	include *regexp.Regexp
}

// firstTopicsWait is how long a standby that has just begun to follow gets to create its topics.
// It lists those of the cluster every second.
const firstTopicsWait = 15 * time.Second

// newFollower returns nil if the standby does not follow a cluster. Only Weir can follow. Other
// brokers may refuse to show their settings, and so does Weir if the login lacks the permission.
func (d *Detacher) newFollower(ctx context.Context) (*newFollower, error) {
	brokers, err := d.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	if len(brokers) == 0 {
		return nil, nil
	}
	// All brokers must have the same values.
	settings, err := d.Client.DescribeBroker(ctx, brokers[0].ID, config.Follow, config.BranchTopics)
	if err != nil {
		return nil, err
	}
	if settings.Err != nil {
		return nil, nil
	}
	follows := false
	f := &newFollower{Detacher: d}
	for _, e := range settings.Entries {
		if e.Value == nil || *e.Value == "" {
			continue
		}
		switch e.Name {
		case config.Follow:
			follows = true
		case config.BranchTopics:
			if f.include, err = config.TopicPattern(*e.Value); err != nil {
				return nil, err
			}
		}
	}
	if !follows {
		return nil, nil
	}
	return f, nil
}

// awaitTopics waits until the standby has created topics, and adds those that follow to following.
// If the cluster has no topics, there is nothing to wait for.
func (f *newFollower) awaitTopics(
	ctx context.Context, present *client.Client, following map[string]string,
) error {
	for began := time.Now(); ; {
		missing, err := f.missingTopic(ctx, present)
		if err != nil {
			return err
		}
		now, err := f.states(ctx)
		if err != nil {
			return err
		}
		maps.Copy(following, now)
		if missing == "" || len(following) > 0 {
			return nil
		}
		if time.Since(began) > firstTopicsWait {
			return fmt.Errorf("the standby does not have the topic %s yet: try again when it has, or see "+
				"its log for the reason. To switch without the topic, use --now", missing)
		}
		if err := steady.Sleep(ctx, pollPause); err != nil {
			return err
		}
	}
}

// missingTopic returns a topic of the present cluster that the standby is to follow, but does not
// have, or "".
func (f *newFollower) missingTopic(ctx context.Context, present *client.Client) (string, error) {
	here, err := present.Topics(ctx)
	if err != nil {
		return "", fmt.Errorf("the topics cannot be compared: %w. To switch without them, use --now", err)
	}
	there, err := f.Topics(ctx)
	if err != nil {
		return "", err
	}
	has := map[string]bool{}
	for _, t := range there {
		has[*t.Topic] = true
	}
	for _, t := range here {
		if !t.IsInternal && !has[*t.Topic] && (f.include == nil || f.include.MatchString(*t.Topic)) {
			return *t.Topic, nil
		}
	}
	return "", nil
}

// checkNoTopics returns an error if the cluster has got its first topics just before its clients
// began to wait.
func (f *newFollower) checkNoTopics(ctx context.Context, present *client.Client) error {
	missing, err := f.missingTopic(ctx, present)
	if err == nil && missing != "" {
		err = errors.New("the topic " + missing + " was created just now: try again")
	}
	return err
}
