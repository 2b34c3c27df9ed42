package schemas

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"weir/internal/sys/slowlock"
	"weir/schema"
	"weir/schema/avro"
	"weir/schema/jsonschema"
	"weir/schema/protobuf"
	"weir/schema/state"
	"weir/services/registry"
	"weir/services/registry/store"
)

// topic is the topic of a registry. It is opened when the first request needs it, because to open
// it is to create it: a registry without clients must leave no trace in the cluster.
type topic struct {
	server *Server
	ctx    context.Context // until close
	cancel context.CancelFunc
	begin  sync.Once
	tried  chan struct{} // closed after the first attempt
	opener sync.WaitGroup

	following slowlock.Mutex // guards origin; taken before mu
	origin    uint64         // of the cluster from which the state was read

	mu      sync.Mutex
	store   *store.Store // nil until an attempt succeeds
	trouble error        // why the last attempt failed
}

func newTopic(s *Server) *topic {
	t := &topic{server: s, tried: make(chan struct{})}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Prepare waits until the state has been read. If the first attempt has failed, it returns the
// reason at once, and the attempts continue.
func (t *topic) Prepare(ctx context.Context) error {
	if err := t.followOrigin(ctx); err != nil {
		return err
	}
	t.begin.Do(func() { t.opener.Go(t.open) })
	select {
	case <-t.tried:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.trouble
}

// followOrigin drops the state of a cluster that has been replaced. The store itself keeps its state
// while the topic is missing, and would confirm schemas that the new cluster does not have.
func (t *topic) followOrigin(ctx context.Context) error {
	if t.server.Origin == nil {
		return nil
	}
	t.following.Lock()
	defer t.following.Unlock()
	origin := t.server.Origin()
	if opened := t.opened(); opened != nil && origin != t.origin {
		if err := opened.Reopen(ctx); err != nil {
			return err
		}
	}
	t.origin = origin
	return nil
}

// open tries to open the topic until it succeeds, and logs each new reason for a failure.
func (t *topic) open() {
	log := t.server.Log
	for first := true; t.ctx.Err() == nil; first = false {
		opened, err := t.openOnce()
		t.mu.Lock()
		before := t.trouble
		t.store = opened
		t.trouble = err
		t.mu.Unlock()
		if first {
			close(t.tried)
		}
		if err == nil {
			log.Info("the schema registry is ready", "address",
				strings.Join(t.server.URLs(), ","), "topic", opened.Topic)
			return
		}
		if t.ctx.Err() == nil && (before == nil || before.Error() != err.Error()) {
			log.Warn("the schema registry cannot open its topic yet", "error", err.Error())
		}
		select {
		case <-time.After(time.Second):
		case <-t.ctx.Done():
		}
	}
}

func (t *topic) openOnce() (*store.Store, error) {
	settings := t.server.Settings
	ctx, cancel := context.WithTimeout(t.ctx, settings.Patience)
	defer cancel()
	client, err := t.server.Connect()
	if err != nil {
		return nil, err
	}
	level, _ := schema.ParseLevel(settings.Level) // Listen has checked it
	address, err := t.server.ownAddress()
	if err != nil {
		return nil, err
	}
	return store.Open(ctx, store.Config{
		Client:   client,
		Topic:    settings.Topic,
		KeyTopic: settings.KeyTopic,
		Group:    settings.Group,
		Address:  address,
		Follows:  settings.Follows,
		Replicas: settings.Replicas,
		Level:    level,
		Formats: map[schema.Type]schema.Format{
			schema.Avro:       avro.Format{},
			schema.JSONSchema: jsonschema.Format{},
			schema.Protobuf:   protobuf.Format{},
		},
		Log: t.server.Log,
	})
}

// opened returns the store. Callers have called Prepare before.
func (t *topic) opened() *store.Store {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.store
}

// reset begins again with the topic that the cluster has now. A registry that no client has used
// has nothing to forget.
func (t *topic) reset(ctx context.Context) error {
	if opened := t.opened(); opened != nil {
		return opened.Reset(ctx)
	}
	return nil
}

// ClusterID returns the id of the Kafka cluster.
func (t *topic) ClusterID() string { return t.opened().ClusterID() }

// Read implements registry.Store.
func (t *topic) Read(look func(*state.State)) { t.opened().Read(look) }

// Change implements registry.Store.
func (t *topic) Change(
	ctx context.Context, decide func(*state.State) ([]state.Record, error),
) error {
	return t.opened().Change(ctx, decide)
}

// Leader implements registry.Store.
func (t *topic) Leader(ctx context.Context) (string, error) { return t.opened().Leader(ctx) }

var _ registry.Store = (*topic)(nil)

// close leaves the cluster.
func (t *topic) close() {
	t.begin.Do(func() { // so that no request opens the topic any more
		t.trouble = errors.New("it is stopping")
		close(t.tried)
	})
	t.cancel()
	t.opener.Wait()
	if opened := t.opened(); opened != nil {
		opened.Close()
	}
}
