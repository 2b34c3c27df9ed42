package consumer

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// Errors of an instance that the client can mend.
var (
	ErrExclusive = errors.New("an instance can have either a topic subscription, a pattern or assigned " +
		"partitions: unsubscribe first")
	ErrNoTopics = errors.New("the instance has no topics and no partitions to read")
)

// NotAssignedError refuses a position in a partition that the instance does not read.
type NotAssignedError struct{ Partition }

func (e *NotAssignedError) Error() string {
	return "the instance is not assigned partition " + e.Partition.String()
}

// NoOffsetError says that auto.offset.reset is none, and that the group has committed no offset.
type NoOffsetError struct{ Partition }

func (e *NoOffsetError) Error() string {
	return "the group has no offset for partition " + e.Partition.String() +
		", and auto.offset.reset is none"
}

// Reset says where an instance begins to read a partition without a committed offset.
type Reset int8

// The values of auto.offset.reset.
const (
	ResetLatest Reset = iota
	ResetEarliest
	ResetNone
)

// Settings are the settings of one instance.
type Settings struct {
	Reset        Reset
	ManualCommit bool // enable.auto.commit is false
	Committed    bool // isolation.level is read_committed

	// For the caller: how the client reads if its request does not say more.
	Format   string
	Wait     time.Duration
	MinBytes int64
}

// Partition is a partition of a topic.
type Partition struct {
	Topic  string
	Number int32
}

// String returns the partition as Kafka prints it.
func (p Partition) String() string { return p.Topic + "-" + strconv.Itoa(int(p.Number)) }

// Instance is a consumer. Its requests run one after the other.
type Instance struct {
	pool     *Pool
	key      Key
	settings Settings
	turn     chan struct{} // has room for the request that runs
	ended    context.Context
	end      context.CancelFunc

	// What the client has asked for. At most one of the three is set.
	topics  []string
	pattern *regexp.Regexp
	chosen  []Partition

	seeks   map[Partition]int64 // where to begin in chosen partitions
	session *session            // nil until the client reads
}

func newInstance(p *Pool, key Key, settings Settings) *Instance {
	i := &Instance{pool: p, key: key, settings: settings, turn: make(chan struct{}, 1)}
	i.ended, i.end = context.WithCancel(context.Background())
	return i
}

// Settings returns the settings with which the instance was created.
func (i *Instance) Settings() Settings { return i.settings }

// lock waits until the other requests of the instance have ended.
func (i *Instance) lock(ctx context.Context) (unlock func(), err error) {
	select {
	case i.turn <- struct{}{}:
	case <-i.ended.Done():
		return nil, ErrNotFound
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if i.ended.Err() != nil {
		<-i.turn
		return nil, ErrNotFound
	}
	return func() { <-i.turn }, nil
}

// close ends a request that waits for records, and leaves the group.
func (i *Instance) close() {
	i.end()
	i.turn <- struct{}{}
	defer func() { <-i.turn }()
	i.closeSession()
}

func (i *Instance) closeSession() {
	if i.session != nil {
		i.session.close()
		i.session = nil
	}
}

// Subscribe makes the instance a member of its group, with the partitions of these topics that the
// group assigns to it.
func (i *Instance) Subscribe(ctx context.Context, topics []string) error {
	return i.subscribe(ctx, topics, nil)
}

// SubscribePattern is like Subscribe for all topics whose whole name a pattern matches.
func (i *Instance) SubscribePattern(ctx context.Context, pattern *regexp.Regexp) error {
	return i.subscribe(ctx, nil, pattern)
}

func (i *Instance) subscribe(
	ctx context.Context, topics []string, pattern *regexp.Regexp,
) error {
	unlock, err := i.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	hasTopics, wantsPattern := len(i.topics) > 0, pattern != nil
	if i.chosen != nil || hasTopics && wantsPattern || i.pattern != nil && !wantsPattern {
		return ErrExclusive
	}
	if i.pattern == nil && pattern == nil && slices.Equal(i.topics, topics) {
		return nil // the instance keeps its partitions
	}
	i.closeSession()
	i.topics = topics
	i.pattern = pattern
	return nil
}

// Assign makes the instance read these partitions, whatever the other members of its group read.
func (i *Instance) Assign(ctx context.Context, partitions []Partition) error {
	unlock, err := i.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if i.topics != nil || i.pattern != nil {
		return ErrExclusive
	}
	i.closeSession()
	i.chosen = nil
	i.seeks = map[Partition]int64{}
	if len(partitions) > 0 {
		i.chosen = slices.Clone(partitions)
	}
	return nil
}

// Unsubscribe ends what Subscribe, SubscribePattern or Assign has begun.
func (i *Instance) Unsubscribe(ctx context.Context) error {
	unlock, err := i.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	i.closeSession()
	i.topics = nil
	i.pattern = nil
	i.chosen = nil
	return nil
}

// Subscription returns the topics that the instance has subscribed to.
func (i *Instance) Subscription(ctx context.Context) ([]string, error) {
	unlock, err := i.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if i.pattern == nil {
		return append([]string{}, i.topics...), nil
	}
	found, err := i.pool.Admin.ListTopics(ctx)
	if err != nil {
		return nil, err
	}
	names := found.Names()
	return slices.DeleteFunc(names, func(n string) bool { return !i.pattern.MatchString(n) }), nil
}

// Assignment returns the partitions that the instance reads.
func (i *Instance) Assignment(ctx context.Context) ([]Partition, error) {
	unlock, err := i.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	return i.assignment(), nil
}

func (i *Instance) assignment() []Partition {
	switch {
	case i.chosen != nil:
		return i.chosen
	case i.session != nil:
		return i.session.assignment()
	}
	return []Partition{}
}
