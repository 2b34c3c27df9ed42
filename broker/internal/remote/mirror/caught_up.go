package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"

	"weir/broker/internal/remote/source"
	"weir/controller"
	"weir/protocol"
)

// storesPerRetention is how often the copier renews a topic's time within delete.retention.ms.
const storesPerRetention = 10

// target is where the partitions of a topic ended in the source at some time.
type target struct {
	controller.CaughtUp
	ends []int64
}

// storeCreation stores the time for topics that are about to be created, and so are empty.
func (c *copier) storeCreation(ctx context.Context, img *controller.Image, topics []controller.FollowedTopic) error {
	defaults, now := c.cfg.defaultCompaction(img), c.cfg.Now().UnixMilli()
	changes := map[string]controller.CaughtUp{}
	for _, t := range topics {
		delete(c.targets, t.Name)
		if configs := defaults.with(t.Settings); configs.isEnabled {
			changes[t.Name] = controller.CaughtUp{AtMs: now, RetentionMs: configs.retentionMs}
		}
	}
	return c.storeCaughtUp(ctx, changes)
}

// storeProgress renews the time of the compacted topics that have reached a target.
func (c *copier) storeProgress(ctx context.Context, states map[string]string) error {
	img := c.cfg.image() // with the configs that this round has copied
	defaults, now := c.cfg.defaultCompaction(img), c.cfg.Now().UnixMilli()
	changes := map[string]controller.CaughtUp{}
	maps.DeleteFunc(c.targets, func(name string, _ []target) bool { return states[name] == "" })
	due := map[string]controller.CaughtUp{}
	for name := range states {
		configs, last := defaults.with(img.Config(controller.TopicConfig, name)), img.CaughtUp(name)
		if configs.retentionMs < last.RetentionMs {
			changes[name] = controller.CaughtUp{AtMs: last.AtMs, RetentionMs: configs.retentionMs}
		}
		c.targets[name] = slices.DeleteFunc(c.targets[name], func(t target) bool {
			return t.AtMs <= last.AtMs || t.RetentionMs > configs.retentionMs || now-t.AtMs >= t.RetentionMs
		})
		if n := len(c.targets[name]); n > 0 {
			last = c.targets[name][n-1].CaughtUp
		}
		isOld := now-last.AtMs >= min(last.RetentionMs, configs.retentionMs)/storesPerRetention
		if isOld && configs.retentionMs > 0 && configs.isEnabled {
			due[name] = controller.CaughtUp{AtMs: now, RetentionMs: configs.retentionMs}
		}
	}
	err := errors.Join(c.addTargets(ctx, img, due), c.findReached(ctx, img, changes))
	return errors.Join(err, c.storeCaughtUp(ctx, changes))
}

// addTargets reads where topics end in the source. It skips those with an unavailable or additional partition.
func (c *copier) addTargets(ctx context.Context, img *controller.Image, due map[string]controller.CaughtUp) error {
	var names []source.TopicPartition
	for name := range due {
		if img.Topic(name) != nil && c.isSame(img, name) {
			for n := range img.Topic(name).Partitions {
				names = append(names, source.TopicPartition{Topic: name, Partition: int32(n)})
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	results, err := c.source.Ends(ctx, names)
	if err != nil {
		return err
	}
	ends := map[string][]int64{}
	for i, p := range names {
		if results[i].Code == protocol.None {
			ends[p.Topic] = append(ends[p.Topic], results[i].Offset)
		}
	}
	for name := range ends {
		if len(ends[name]) == len(img.Topic(name).Partitions) {
			c.targets[name] = append(c.targets[name], target{due[name], ends[name]})
		}
	}
	return nil
}

// findReached adds the newest target that each topic has reached to changes.
func (c *copier) findReached(ctx context.Context, img *controller.Image, changes map[string]controller.CaughtUp) error {
	wanted := map[source.TopicPartition]bool{}
	for name, targets := range c.targets {
		for _, t := range targets {
			for n := range t.ends {
				wanted[source.TopicPartition{Topic: name, Partition: int32(n)}] = true
			}
		}
	}
	here, err := c.cfg.endsHere(ctx, img, wanted)
	for name, targets := range c.targets {
		for _, t := range targets {
			isReached := true
			for n, end := range t.ends {
				isReached = isReached && here[source.TopicPartition{Topic: name, Partition: int32(n)}] >= end
			}
			if isReached {
				changes[name] = t.CaughtUp
			}
		}
	}
	return err
}

// storeCaughtUp ignores the rejection by a controller of an earlier release: see invariant 3 in tombstones.go.
func (c *copier) storeCaughtUp(ctx context.Context, changes map[string]controller.CaughtUp) error {
	if len(changes) == 0 {
		return nil
	}
	_, err := c.cfg.Controller.Submit(ctx, controller.CaughtUpRequest(changes))
	return err
}
