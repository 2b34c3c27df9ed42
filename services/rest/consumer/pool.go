package consumer

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Errors of a Pool. The other errors are those of Kafka.
var (
	ErrNotFound = errors.New("there is no such consumer instance")
	ErrExists   = errors.New("there is a consumer instance with this name in the group")
	ErrTooMany  = errors.New("there are too many consumer instances")
)

// Config says how a Pool reaches its cluster, and how long it keeps instances.
type Config struct {
	Client []kgo.Opt     // of each session
	Dial   DialFunc      // connects to brokers; nil for the function in Client
	Admin  *kadm.Client  // for offsets of partitions and groups
	Idle   time.Duration // an instance without a request for so long is closed
	Limit  int           // the number of instances
	Log    *slog.Logger
}

// Key names an instance. One without a group has no committed offsets.
type Key struct{ Group, Name string }

// Owner is who may use an instance.
type Owner struct {
	Name string
	User string // if set, all owners with this user get at most half of the instances
	// Hold, if set, keeps the owner's Config.Admin open until release is called.
	Hold func() (release func())
}

// Pool has the instances of one owner.
type Pool struct {
	Config
	owner Owner
	keep  time.Duration // keepUnread
	*table
}

// table has the instances of all owners.
type table struct {
	mu        sync.Mutex
	instances map[ownedKey]*entry
	isClosed  bool
	closing   sync.WaitGroup // instances that leave their groups
}

type ownedKey struct {
	owner string
	Key
}

func (p *Pool) owned(key Key) ownedKey { return ownedKey{p.owner.Name, key} }

// entry is an instance with its time-out.
type entry struct {
	*Instance
	idle    *time.Timer
	unused  *time.Timer // ends before idle
	busy    int         // requests that use the instance now
	release func()      // from Owner.Hold; may be nil
}

func (e *entry) close() {
	e.Instance.close()
	if e.release != nil {
		e.release()
	}
}

// NewPool returns a pool without instances.
func NewPool(c Config) *Pool {
	return &Pool{Config: c, keep: keepUnread, table: &table{instances: map[ownedKey]*entry{}}}
}

// For returns the pool of another owner, which shares p's limit, and is closed with it.
func (p *Pool) For(owner Owner, client []kgo.Opt, dial DialFunc, admin *kadm.Client) *Pool {
	other := *p
	other.owner, other.Client, other.Dial, other.Admin = owner, client, dial, admin
	return &other
}

// isFull reports whether the owner may create no more instances.
func (p *Pool) isFull() bool {
	own := 0
	for _, e := range p.instances {
		if p.owner.User != "" && e.pool.owner.User == p.owner.User {
			own++
		}
	}
	return p.isClosed || len(p.instances) >= p.Limit || 2*own >= p.Limit
}

// Create adds an instance. It does not connect to the cluster yet.
func (p *Pool) Create(key Key, settings Settings) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.instances[p.owned(key)] != nil:
		return ErrExists
	case p.isFull():
		return ErrTooMany
	}
	e := &entry{Instance: newInstance(p, key, settings)}
	if p.owner.Hold != nil {
		e.release = p.owner.Hold()
	}
	e.idle = time.AfterFunc(p.Idle, func() { p.expire(key, e) })
	e.unused = time.AfterFunc(p.keep, func() { p.freeMemory(e) })
	p.instances[p.owned(key)] = e
	return nil
}

// UseInstance calls a function with an instance, which is not closed for lack of use until the
// function returns.
func (p *Pool) UseInstance(key Key, do func(*Instance) error) error {
	p.mu.Lock()
	e := p.instances[p.owned(key)]
	if e == nil {
		p.mu.Unlock()
		return ErrNotFound
	}
	e.busy++
	e.idle.Stop()
	e.unused.Stop()
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		e.busy--
		if e.busy == 0 && p.instances[p.owned(key)] == e {
			e.idle.Reset(p.Idle)
			e.unused.Reset(p.keep)
		}
	}()
	return do(e.Instance)
}

// Delete removes an instance, and waits until it has left its group.
func (p *Pool) Delete(key Key) error {
	p.mu.Lock()
	e := p.instances[p.owned(key)]
	if e == nil {
		p.mu.Unlock()
		return ErrNotFound
	}
	p.remove(e)
	p.mu.Unlock()
	defer p.closing.Done()
	e.close()
	return nil
}

// remove takes an instance out of the pool. The caller has locked the pool, and closes the
// instance.
func (p *Pool) remove(e *entry) {
	e.idle.Stop()
	e.unused.Stop()
	delete(p.instances, e.pool.owned(e.key))
	p.closing.Add(1)
}

// expire closes an instance that had no request for a long time.
func (p *Pool) expire(key Key, e *entry) {
	p.mu.Lock()
	if e.busy > 0 || p.instances[p.owned(key)] != e {
		p.mu.Unlock()
		return
	}
	p.remove(e)
	p.mu.Unlock()
	defer p.closing.Done()
	p.Log.Info("closed an idle consumer instance of the REST proxy",
		"group", key.Group, "instance", key.Name, "after", p.Idle.String())
	e.close()
}

// Close closes the instances of all owners.
func (p *Pool) Close() {
	p.mu.Lock()
	for _, e := range p.instances {
		p.remove(e)
		go func() {
			defer p.closing.Done()
			e.close()
		}()
	}
	p.isClosed = true
	p.mu.Unlock()
	p.closing.Wait()
}

// commitWithin and leaveWithin limit how long an instance that closes waits for the cluster.
const (
	commitWithin = 10 * time.Second
	leaveWithin  = 5 * time.Second
)

func limited(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), d)
}
