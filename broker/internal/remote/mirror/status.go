package mirror

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"slices"
	"strings"

	"weir/config"
	"weir/controller"
	"weir/internal/report/status"
	"weir/protocol"
)

// Status returns the result of the last attempt to copy topics and group offsets.
func (f *Follower) Status() status.Mirror {
	sources := f.sources()
	m := status.Mirror{Source: strings.Join(sources, ","), Active: firstBroker(f.image.Load()) == f.cfg.NodeID}
	var last *status.Mirror
	if s := f.now.Load(); s != nil && slices.Equal(s.sources, sources) {
		last = s.copier.lastRound.Load()
	}
	switch failed := f.failed.Load(); {
	case len(sources) == 0:
		m.Problem = fmt.Sprintf("broker %d does not follow another cluster: %s is not set", f.cfg.NodeID, config.Follow)
	case failed != nil:
		m.Problem = fmt.Sprintf("broker %d cannot load branch.command.config: %s", f.cfg.NodeID, f.cfg.publicCause(*failed))
	case !m.Active:
	case last == nil:
		m.Problem = "the first attempt to read the source cluster has not finished yet"
	default:
		m.Problem, m.Topics = last.Problem, maps.Clone(last.Topics)
	}
	return m
}

// publish makes a round that ended with err available to Status.
func (c *copier) publish(err error) {
	m := c.round
	switch denied := c.countDenied(); {
	case m.Problem != "":
	case err != nil:
		m.Problem = "cannot copy new topics, configs or group offsets: " + c.cfg.publicCause(err)
	case denied > 0:
		m.Problem = fmt.Sprintf("the source cluster denies DESCRIBE_CONFIGS on %d of the topics, so their configs are not "+
			"copied, and retention may delete records that the source keeps; grant the permission, then delete those "+
			"topics here to copy them again", denied)
	case len(m.Topics) == 0:
		m.Problem = "the source cluster has no topics that it lets this cluster describe"
		if pattern := c.cfg.Settings.String(config.BranchTopics); pattern != "" {
			m.Problem += " and that match " + config.BranchTopics + "=" + pattern
		}
	}
	c.lastRound.Store(&m)
}

// countDenied returns the number of topics that follow the source without its configs. A topic that was
// just created may not be in the image yet.
func (c *copier) countDenied() (n int) {
	img := c.cfg.image()
	for name := range c.denied {
		_, isSelected := c.round.Topics[name]
		if isSelected && (img.Topic(name) == nil || img.Config(controller.TopicConfig, name)[config.FollowState] != "") {
			n++
		}
	}
	return n
}

// publicCause returns the part of an error that cannot contain topic names, group names or credentials.
func (c *Config) publicCause(err error) string {
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Error()
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Error()
	}
	if code, ok := errors.AsType[protocol.Code](err); ok {
		return code.String()
	}
	return fmt.Sprintf("see the log of broker %d", c.NodeID)
}
