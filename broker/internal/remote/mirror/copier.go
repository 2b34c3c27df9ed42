package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/remote/source"
	"weir/config"
	"weir/controller"
	"weir/internal/report/status"
	"weir/protocol"
)

// copier copies topics, partitions, settings and the offsets of groups, and ends the following of
// topics. It works on the broker with the lowest id that is alive.
type copier struct {
	cfg    *Config
	source *source.Client
	urgent chan struct{} // a topic is to be detached, or lacks partitions
	groups groupOffsets
	since  time.Time // when this node became active
	// settings has what the source has set for each topic.
	settings   map[string]map[string]string
	settingsAt time.Time // when they were read
	// denied has the topics whose configs the source did not allow this cluster to read last time.
	denied map[string]bool
	// refused has the changes of settings that this cluster does not accept, by topic.
	refused  map[string][]kmsg.IncrementalAlterConfigsRequestResourceConfig
	failures int // consecutive rounds
	logged   map[string]bool
	quiet    map[string]int64 // the sum of the ends of a topic that is being detached
	// targets has the ends in the source that each compacted topic has yet to reach, oldest first.
	targets map[string][]target

	// round collects the status during a round. Its Topics are replaced, and never changed, after the
	// round has published them in lastRound, which is nil while this node is not active.
	round     status.Mirror
	lastRound atomic.Pointer[status.Mirror]
}

func (c *copier) init(cfg *Config, client *source.Client) {
	c.cfg = cfg
	c.source = client
	c.urgent = make(chan struct{}, 1)
	c.groups.cfg = cfg
	c.groups.source = client
	c.denied = map[string]bool{}
	c.logged = map[string]bool{}
	c.refused = map[string][]kmsg.IncrementalAlterConfigsRequestResourceConfig{}
	c.quiet = map[string]int64{}
	c.targets = map[string][]target{}
}

const (
	// A round takes as long as the source needs to list its topics and groups. The pause after it
	// is pauseFactor times as long, so that a large source is not kept busy.
	minInterval = time.Second
	maxInterval = time.Minute
	pauseFactor = 10
)

// run copies until ctx is done.
func (c *copier) run(ctx context.Context) {
	for ctx.Err() == nil {
		began := time.Now()
		if firstBroker(c.cfg.image()) != c.cfg.NodeID {
			c.since = time.Time{}
			c.lastRound.Store(nil)
			pause(ctx, minInterval, nil)
			continue
		}
		if c.since.IsZero() {
			c.since = began
			c.settings = nil
			c.groups.forget()
		}
		err := c.copyOnce(ctx, c.cfg.image())
		if ctx.Err() != nil {
			return
		}
		c.noteRound(err)
		c.publish(err)
		wait := min(max(minInterval, pauseFactor*time.Since(began)), maxInterval)
		if len(c.quiet) > 0 {
			// An operator waits for a detach. Nothing may shorten this pause, because equal end offsets
			// before and after it show that the source's producers have stopped.
			pause(ctx, minInterval, nil)
			continue
		}
		pause(ctx, wait, c.urgent)
	}
}

// patientRounds is the number of consecutive rounds that must fail before the broker logs an error.
// A change of leaders or coordinators takes a moment.
const patientRounds = 5

// noteRound logs that rounds fail, and that they succeed again.
func (c *copier) noteRound(err error) {
	switch {
	case err != nil:
		c.failures++
		if c.failures == patientRounds {
			c.cfg.Log.Warn("cannot copy new topics and group offsets from the source cluster",
				"error", err)
		}
		return
	case c.failures >= patientRounds:
		c.cfg.Log.Info("resumed copying group offsets from the source cluster")
	}
	c.failures = 0
}

// copyOnce makes one round.
func (c *copier) copyOnce(ctx context.Context, img *controller.Image) error {
	cluster, err := c.source.ReadCluster(ctx)
	if err != nil {
		c.round.Problem = fmt.Sprintf("%s: %v", protocol.ExplainSource(codeOf(err)), err)
		return err
	}
	if cluster.ID == img.ClusterID {
		c.round.Problem = config.Follow + " points to this cluster itself"
		return errors.New(c.round.Problem)
	}
	c.round = status.Mirror{Topics: map[string]string{}}
	topics := c.selectTopics(cluster)
	if err := c.createTopics(ctx, img, topics); err != nil {
		return err
	}
	img = c.cfg.image()
	states := map[string]string{}
	followed(img, func(t *controller.Topic, state string) { states[t.Name] = state })
	if len(states) == 0 {
		return nil
	}
	return errors.Join(
		c.addPartitions(ctx, img, topics, states),
		c.copySettings(ctx, img, topics, states),
		c.storeProgress(ctx, states),
		c.groups.copy(ctx, img, states),
		c.detach(ctx, img, states),
	)
}

// schemasTopic is the topic of schema registries. Without it, the records of other topics cannot be
// read.
const schemasTopic = "_schemas"

// selectTopics returns the topics to follow, by name.
func (c *copier) selectTopics(cluster *source.Cluster) map[string]*source.Topic {
	var pattern *regexp.Regexp
	if text := c.cfg.Settings.String(config.BranchTopics); text != "" {
		pattern, _ = config.TopicPattern(text) // the settings were checked at the start
	}
	selected := map[string]*source.Topic{}
	for i := range cluster.Topics {
		t := &cluster.Topics[i]
		switch {
		case t.Internal, pattern != nil && !pattern.MatchString(t.Name) && t.Name != schemasTopic && !protocol.IsKeyTopic(t.Name):
		case len(t.Partitions) == 0:
			c.round.Topics[t.Name] = "the source cluster lists no partitions of the topic"
		case !t.CanRead:
			c.round.Topics[t.Name] = protocol.ExplainSource(protocol.TopicAuthorizationFailed)
			c.logOnce("not following a topic, because the source cluster denies READ on it", t.Name)
		default:
			c.round.Topics[t.Name] = ""
			selected[t.Name] = t
		}
	}
	return selected
}

// logOnce logs a message about a topic once.
func (c *copier) logOnce(message, topic string, args ...any) {
	if key := message + topic; !c.logged[key] {
		c.logged[key] = true
		c.cfg.Log.Warn(message, append([]any{"topic", topic}, args...)...)
	}
}

// brokersWait is how long new topics wait for brokers that have not registered yet.
const brokersWait = 30 * time.Second

// maxNewPartitions limits the partitions that one request creates. Their records are one entry of
// the metadata log.
const maxNewPartitions = 5000

// createTopics creates the topics that this cluster does not have.
func (c *copier) createTopics(
	ctx context.Context, img *controller.Image, topics map[string]*source.Topic,
) error {
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		switch {
		case img.Topic(name) == nil:
			missing = append(missing, name)
		case img.Config(controller.TopicConfig, name)[config.FollowState] == "" && !c.wasFollowed(img, name):
			c.round.Topics[name] = "this cluster already had a topic with that name; delete it here to copy the source's"
			c.logOnce("not following a topic, because this cluster already had a topic with that name", name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	if !c.hasBrokers(img) {
		c.round.Problem = fmt.Sprintf("new topics wait up to %v for offline brokers", brokersWait)
		return nil
	}
	settings, denied, err := c.readSettings(ctx, img, missing)
	if err != nil {
		return err
	}
	if len(denied) > 0 {
		c.logOnce("using default topic configs, because the source cluster denies DESCRIBE_CONFIGS",
			denied[0], "topics", len(denied))
	}
	var next []controller.FollowedTopic
	partitions := 0
	for _, name := range missing {
		t := topics[name]
		next = append(next, newFollowed(t, settings[name]))
		if partitions += len(t.Partitions); partitions >= maxNewPartitions {
			if err := c.submit(ctx, img, next); err != nil {
				return err
			}
			next = nil
			partitions = 0
		}
	}
	if len(next) == 0 {
		return nil
	}
	return c.submit(ctx, img, next)
}

func newFollowed(t *source.Topic, settings map[string]string) controller.FollowedTopic {
	f := controller.FollowedTopic{
		Name:       t.Name,
		ID:         t.ID,
		Partitions: len(t.Partitions),
		Replicas:   t.Replicas,
		Settings:   settings,
		Epoch:      -1,
	}
	for _, p := range t.Partitions {
		f.Epoch = max(f.Epoch, p.Epoch)
	}
	return f
}

// wasFollowed reports whether a topic has followed the source before it was detached.
func (c *copier) wasFollowed(img *controller.Image, name string) bool {
	p := img.Topic(name).Partition(0)
	return p != nil && protocol.FirstEpochWith(p.LeaderEpoch) > 0
}

// hasBrokers reports whether all brokers that the settings name have registered, or were waited
// for.
func (c *copier) hasBrokers(img *controller.Image) bool {
	alive := 0
	for _, b := range img.Brokers() {
		if !b.Fenced {
			alive++
		}
	}
	return alive > 0 && (alive >= c.cfg.Nodes || time.Since(c.since) > brokersWait)
}

// submit creates topics, and logs what the controller has left out.
func (c *copier) submit(ctx context.Context, img *controller.Image, topics []controller.FollowedTopic) error {
	if err := c.storeCreation(ctx, img, topics); err != nil {
		return err
	}
	resp, err := c.cfg.Controller.Submit(ctx, controller.FollowRequest(topics))
	if err != nil {
		return err
	}
	r, ok := resp.(*kmsg.CreateTopicsResponse)
	if !ok {
		return protocol.UnknownServerError
	}
	left := map[string]bool{}
	for _, x := range controller.FollowLeftOut(r) {
		if x.Setting == "" {
			left[x.Topic] = true
			c.round.Topics[x.Topic] = "cannot create the topic: " + x.Reason
			c.logOnce("not following a topic", x.Topic, "reason", x.Reason)
		} else {
			c.logOnce(settingLeftOut+x.Setting, x.Topic, "reason", x.Reason)
		}
	}
	if n := len(topics) - len(left); n > 0 {
		c.cfg.Log.Info("topics are following the source cluster", "topics", n, "first", topics[0].Name)
	}
	return nil
}

// addPartitions adds partitions that the source has added.
func (c *copier) addPartitions(
	ctx context.Context, img *controller.Image, topics map[string]*source.Topic, states map[string]string,
) error {
	q := kmsg.NewPtrCreatePartitionsRequest()
	q.Version = q.MaxVersion()
	q.TimeoutMillis = 30_000
	for _, name := range slices.Sorted(maps.Keys(states)) {
		t, here := topics[name], img.Topic(name)
		if t == nil || here == nil || t.ID != sourceID(img, name) ||
			len(t.Partitions) <= len(here.Partitions) {
			continue
		}
		more := kmsg.NewCreatePartitionsRequestTopic()
		more.Topic = name
		more.Count = int32(len(t.Partitions))
		q.Topics = append(q.Topics, more)
	}
	if len(q.Topics) == 0 {
		return nil
	}
	resp, err := c.cfg.Controller.Submit(ctx, q)
	if err != nil {
		return err
	}
	r, ok := resp.(*kmsg.CreatePartitionsResponse)
	if !ok {
		return protocol.UnknownServerError
	}
	for i := range r.Topics {
		if topic := &r.Topics[i]; topic.ErrorCode != 0 {
			c.round.Topics[topic.Topic] = "cannot add the source's new partitions: " + protocol.Code(topic.ErrorCode).String()
			c.logOnce("partitions of a followed topic could not be added", topic.Topic,
				"error", protocol.Code(topic.ErrorCode))
		}
	}
	return nil
}
