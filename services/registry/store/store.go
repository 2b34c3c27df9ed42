package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/recreated"
	"weir/schema"
	"weir/schema/state"
	"weir/services/registry"
)

// Config says where a registry keeps its state, and how others reach it.
type Config struct {
	Client  []kgo.Opt // how to connect to the cluster
	Topic   string
	Group   string // registries with the same group elect one leader
	Address string // of this registry, for the others: http://host:port
	Follows bool   // this registry never becomes the leader
	Formats map[schema.Type]schema.Format
	// Replicas is how many replicas the topic gets if it does not exist. 0 stands for three, or
	// fewer if there are fewer brokers.
	Replicas int
	Level    schema.Level // of compatibility until somebody sets another; "" for BACKWARD
	Log      *slog.Logger
	KeyTopic string // stores the encryption keys; "" for protocol.KeyTopic

	hasKeys bool // Topic stores the encryption keys
}

// Store is a registry.Store whose state is a topic.
type Store struct {
	Config
	client    *kgo.Client
	clusterID string
	election  *election
	running   context.Context // until Close
	cancel    context.CancelFunc
	done      sync.WaitGroup

	opening sync.Mutex // guards keys
	keys    *Store     // nil until the first use

	writing sync.Mutex // held while a request decides and writes
	writer  *writer    // nil until this registry has taken over from the last leader
	term    int        // of the writer

	isTopicGone bool        // since a reset or its deletion; guarded by writing
	hasLost     atomic.Bool // the topic has lost records since the last change
	topicID     recreated.Tracker
	suspicion   chan struct{} // wakes watchTopic

	mu     sync.RWMutex // guards the fields below
	state  *state.State
	next   int64         // the offset after the last record that the state has
	change chan struct{} // closed when next changes
	isOld  bool          // the next record begins a new state
}

// Open reads the topic, and creates it if it does not exist. It returns when the state has all
// records that the topic had at the beginning.
func Open(ctx context.Context, c Config) (*Store, error) {
	s, err := openTopic(ctx, c)
	if err != nil {
		return nil, err
	}
	if s.election, err = joinElection(&s.Config); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// openTopic returns a store without an election.
func openTopic(ctx context.Context, c Config) (*Store, error) {
	cluster, err := prepareTopic(ctx, &c)
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(append(append([]kgo.Opt{}, c.Client...),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
			c.Topic: {0: kgo.NewOffset().AtStart()},
		}),
		kgo.KeepControlRecords(),       // a copy of the topic can end with them
		kgo.KeepRetryableFetchErrors(), // they are the first sign that the topic was deleted
	)...)
	if err != nil {
		return nil, err
	}
	running, cancel := context.WithCancel(context.Background())
	s := &Store{
		clusterID: cluster,
		Config:    c,
		client:    client,
		running:   running,
		cancel:    cancel,
		state:     state.New(c.Formats),
		suspicion: make(chan struct{}, 1),
		change:    make(chan struct{}),
	}
	s.state.Identities = &sync.Map{}
	if c.Level != "" {
		s.state.DefaultLevel = c.Level
	}
	s.done.Go(func() { s.readTopic(running) })
	if err := s.awaitEnd(ctx); err != nil {
		s.Close()
		return nil, err
	}
	s.done.Go(func() { s.watchTopic(running) })
	return s, nil
}

// Close leaves the election, and disconnects from the cluster.
func (s *Store) Close() {
	if s.election != nil && !s.hasKeys {
		s.election.leave(s.Group)
	}
	s.cancel()
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.keys != nil {
		s.keys.Close()
	}
	s.done.Wait()
	s.client.Close()
}

// readTopic applies all records of the topic, until the context ends.
func (s *Store) readTopic(ctx context.Context) {
	logged := "" // since the last records
	for {
		fetches := s.topicID.Observe(s.client.PollFetches(ctx))
		if ctx.Err() != nil {
			return
		}
		hasLost := false
		fetches.EachError(func(_ string, _ int32, err error) {
			text := "the schema registry cannot read its topic"
			if lost := (*kgo.ErrDataLoss)(nil); errors.As(err, &lost) {
				hasLost = true
				text = "the schema registry's topic has lost records; reloading it"
			}
			if isUnknownTopic(err) {
				s.suspectTopic()
			} else if !kerr.IsRetriable(err) && (hasLost || err.Error() != logged) {
				logged = err.Error()
				s.Log.Warn(text, "topic", s.Topic, "error", logged)
			}
		})
		switch {
		case hasLost:
			s.readAgain()
		case fetches.NumRecords() > 0:
			logged = ""
			s.apply(fetches)
		}
	}
}

// readAgain reads the topic from its beginning. The state has records that the topic has lost, and
// the client would go on where they began. Until new records arrive, requests see the old state.
func (s *Store) readAgain() {
	s.client.SetOffsets(map[string]map[int32]kgo.EpochOffset{s.Topic: {0: {Epoch: -1}}})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next = 0
	s.isOld = true
	s.hasLost.Store(true)
}

func (s *Store) apply(fetches kgo.Fetches) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r := range fetches.RecordsAll() {
		if s.isOld || r.Offset < s.next {
			s.forget() // the topic has lost records, or was deleted and created again
		}
		s.next = r.Offset + 1
		if r.Attrs.IsControl() {
			continue
		}
		if err := s.state.Apply(state.Record{
			Key:           r.Key,
			Value:         r.Value,
			ProducerID:    r.ProducerID,
			ProducerEpoch: r.ProducerEpoch,
			TimeMs:        r.Timestamp.UnixMilli(),
		}); err != nil {
			s.Log.Warn("the schema registry skipped a record of its topic", "topic", s.Topic,
				"offset", r.Offset, "error", err.Error())
		}
	}
	close(s.change)
	s.change = make(chan struct{})
}

// awaitEnd returns when the state has all records that the topic has now.
func (s *Store) awaitEnd(ctx context.Context) error {
	offsets, err := kadm.NewClient(s.client).ListEndOffsets(ctx, s.Topic)
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err // the topic has one partition
	}
	if err == nil {
		err = offsets.Error()
	}
	if err != nil {
		return fmt.Errorf("find the end of topic %s: %w", s.Topic, err)
	}
	end, _ := offsets.Lookup(s.Topic, 0)
	if err := s.awaitOffset(ctx, end.Offset); err != nil {
		return fmt.Errorf("read from topic %s: %w", s.Topic, err)
	}
	return nil
}

// awaitOffset returns when the state has all records before an offset.
func (s *Store) awaitOffset(ctx context.Context, end int64) error {
	for {
		s.mu.RLock()
		next, change := s.next, s.change
		s.mu.RUnlock()
		if next >= end {
			return nil
		}
		select {
		case <-change:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// ClusterID returns the id of the Kafka cluster.
func (s *Store) ClusterID() string { return s.clusterID }

// Read implements registry.Store.
func (s *Store) Read(look func(*state.State)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	look(s.state)
}

// Leader implements registry.Store.
func (s *Store) Leader(ctx context.Context) (string, error) {
	leader, err := s.election.awaitLeader(ctx)
	if err != nil || leader == s.Address {
		return "", err
	}
	return leader, nil
}

// writeWithin limits the time of a write to the topic.
const writeWithin = 30 * time.Second

// Change implements registry.Store. Requests decide one after the other, each with the records of
// the one before it.
func (s *Store) Change(
	ctx context.Context, decide func(*state.State) ([]state.Record, error),
) error {
	ctx, cancel := context.WithTimeout(ctx, writeWithin)
	defer cancel()
	s.writing.Lock()
	defer s.writing.Unlock()
	term, leads := s.election.leads()
	if !leads {
		return registry.ErrNotLeader
	}
	if s.hasLost.Swap(false) {
		s.writer = nil // the state must have all records again before the next decision
	}
	if s.writer == nil || s.term != term {
		if err := s.takeOver(ctx, term); err != nil {
			return err
		}
	}
	records, err := s.decide(decide)
	if err != nil || len(records) == 0 {
		return err
	}
	return s.write(ctx, records)
}

// decide returns the records with which a request changes the state.
func (s *Store) decide(
	decide func(*state.State) ([]state.Record, error),
) ([]state.Record, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	records, err := decide(s.state)
	records = s.state.Complete(records)
	for _, r := range records {
		if r.Value == nil {
			return append(records, s.state.NewCheckpoint(s.writer.Writer)), err
		}
	}
	return records, err
}

// catchUp returns when the state has all records of the topic, which it creates again if it was deleted. The caller
// holds s.writing.
func (s *Store) catchUp(ctx context.Context) error {
	if replaced, missing := s.topicID.Check(ctx, s.client, s.Topic); len(replaced)+len(missing) > 0 {
		s.dropDeletedTopic()
	}
	if s.isTopicGone {
		return s.beginTopic(ctx)
	}
	return s.awaitEnd(ctx)
}

// takeOver writes a checkpoint, after which no earlier leader can write. It returns when the state
// has all records of the topic.
func (s *Store) takeOver(ctx context.Context, term int) error {
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	recovery, removed, err := findLostIDs(ctx, s.client)
	if err != nil {
		return fmt.Errorf("find the cluster's last recovery: %w", err)
	}
	w, err := newWriter(ctx, s.client, s.Topic, s.lastWriter())
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.state.SkipIDs(removed)
	begin, err := s.state.FirstCheckpoint(w.Writer, recovery)
	s.mu.Unlock()
	if err != nil {
		s.Log.Warn("the schema registry cannot skip ids after the cluster's recovery, so lost ids may be reused", "error", err.Error())
	}
	s.writer = w
	s.term = term
	if err := s.write(ctx, []state.Record{begin}); err != nil {
		return err
	}
	if last := s.lastWriter(); last == nil || *last != w.Writer {
		s.writer = nil
		return registry.ErrNotLeader // another registry has taken over at the same time
	}
	return nil
}

func (s *Store) lastWriter() *state.Writer {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.LastWriter()
}

// write writes records to the topic, and returns when the state has them. After an error, the next
// request takes over again, because the outcome is unknown.
func (s *Store) write(ctx context.Context, records []state.Record) error {
	w := s.writer
	s.writer = nil
	end, err := w.append(ctx, records)
	if isFenced(err) {
		return registry.ErrNotLeader
	}
	if errors.Is(err, kerr.MessageTooLarge) {
		return registry.ErrTooLarge
	}
	if err != nil {
		return fmt.Errorf("write to topic %s: %w", s.Topic, err)
	}
	if err := s.awaitOffset(ctx, end); err != nil {
		return fmt.Errorf("read from topic %s: %w", s.Topic, err)
	}
	s.writer = w
	return nil
}
