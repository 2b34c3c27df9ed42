package meeting

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/internal/net/zookeeper"
	"weir/security/jaas"
)

// session is a zookeeper.Session.
type session interface {
	Register(context.Context, zookeeper.Broker) error
	RegisterAsKafka(context.Context, zookeeper.Broker) error
	Brokers(context.Context) ([]zookeeper.Broker, error)
	Watch(context.Context) (wait zookeeper.Wait, err error)
	Users(context.Context) ([]string, error)
	TakeUser(ctx context.Context, name, secret string) ([]byte, error)
	KafkaUsers(ctx context.Context, isNew func(name string) bool) ([]string, error)
	Close()
}

// Config describes a broker.
type Config struct {
	Settings  *config.Static
	Endpoints []config.Listener
	Address   string         // at which other nodes connect
	Process   string         // differs at each start
	LoginFile string         // for zookeeper.set.acl and protected users
	Quorum    func() []int32 // the voters and observers, or nil until they are read
	Claimed   func() error   // records a won claim durably, before Meet returns; may be nil
	Users     Importer       // may be nil
	Dial      zookeeper.Dial
	Log       *slog.Logger
}

// Place is one broker's use of ZooKeeper. Seeds, AddressOf, HasSeenClaim and Split may be called at any time,
// Companions after Meet, and the other methods one after another.
type Place struct {
	cfg       config.ZooKeeper
	log       *slog.Logger
	quorum    func() []int32
	claimed   func() error
	users     Importer
	loginFile string
	open      func(context.Context) (session, error)

	own        zookeeper.Broker
	session    session              // or nil
	registered zookeeper.State      // in this session
	companions []string             // see Companions
	unknown    map[string]time.Time // by process, since when; see learn

	seenUsers     map[string]bool // in /config/users; see reportKafkaUsers
	nextUserCheck time.Time

	known    atomic.Pointer[knowledge]
	sawClaim atomic.Bool
}

// New returns nil if the broker does not use ZooKeeper. It does not connect yet.
func New(c Config) *Place {
	cfg := c.Settings.ZooKeeper()
	if cfg.Connect == "" {
		return nil
	}
	p := &Place{cfg: cfg, quorum: c.Quorum, claimed: c.Claimed, users: c.Users, loginFile: c.LoginFile,
		log: c.Log.With("zookeeper.connect", cfg.Connect),
		own: zookeeper.Broker{State: zookeeper.Empty, Process: c.Process, Address: c.Address, Node: -1}}
	p.known.Store(&knowledge{})
	p.open = c.opener(cfg)
	for _, e := range c.Endpoints {
		if e.Controller {
			continue
		}
		at := len(p.own.Listeners)
		if e.InterBroker { // tools usually run in the brokers' network, and take the first that they reach
			at = 0
		}
		p.own.Listeners = slices.Insert(p.own.Listeners, at, zookeeper.Listener{Name: e.Name, Protocol: e.Protocol.String(), Port: e.Port,
			Advertised: net.JoinHostPort(e.AdvertisedHost, strconv.Itoa(int(e.AdvertisedPort)))})
	}
	return p
}

// opener returns a function that opens a session. It never connects with less security than the configs demand.
func (c Config) opener(cfg config.ZooKeeper) func(context.Context) (session, error) {
	var secret string
	var unmet error
	if cfg.TLS {
		unmet = errors.New("zookeeper.ssl.client.enable is true, but Weir's ZooKeeper client has no TLS")
	} else if cfg.SetACL {
		if secret, unmet = jaas.ZooKeeperSecret(c.LoginFile); unmet != nil {
			unmet = fmt.Errorf("zookeeper.set.acl is true, but %w", unmet)
		}
	}
	return func(ctx context.Context) (session, error) {
		if unmet != nil {
			return nil, fmt.Errorf("%w: %w", zookeeper.ErrUnusable, unmet)
		}
		s, err := zookeeper.Open(ctx, zookeeper.ParseAddress(cfg.Connect), c.Dial, cfg.SessionTimeout)
		if err == nil && secret != "" {
			if err = s.Restrict(ctx, secret); err != nil {
				s.Close()
			}
		}
		return s, err
	}
}

// MaxWait returns how long Meet can take even if no other broker exists.
func (p *Place) MaxWait() time.Duration {
	return p.cfg.StartTimeout + p.cfg.SessionTimeout + settleTime
}

// register ensures that there is a session, and that it has this broker's current state.
func (p *Place) register(ctx context.Context) error {
	if p.session == nil {
		s, err := p.open(ctx)
		if err != nil {
			return err
		}
		p.session = s
	}
	if p.registered == p.own.State {
		return nil
	}
	p.registered = p.own.State
	if err := p.session.Register(ctx, p.own); err != nil || p.own.State != zookeeper.Member {
		return p.closeOnError(err)
	}
	if err := p.session.RegisterAsKafka(ctx, p.own); err != nil && ctx.Err() == nil {
		p.log.Warn("cannot list this broker in ZooKeeper's /brokers/ids. The cluster does not need that, but a launcher "+
			"that counts the brokers there needs write access for it, or another chroot", "error", err.Error())
	}
	return nil
}

// look registers this broker, and then returns the other ones. isFirst is false if one is ahead of it.
func (p *Place) look(ctx context.Context) (others []zookeeper.Broker, isFirst bool, err error) {
	if err := p.register(ctx); err != nil {
		return nil, false, err
	}
	all, err := p.session.Brokers(ctx)
	isOwn := func(b zookeeper.Broker) bool { return b.Process == p.own.Process }
	all = zookeeper.Latest(all)
	isFirst = len(all) > 0 && all[0].Address == p.own.Address
	return slices.DeleteFunc(all, isOwn), isFirst, p.closeOnError(err)
}

func (p *Place) closeOnError(err error) error {
	if err != nil {
		p.Close()
	}
	return err
}

// Close removes the broker from ZooKeeper.
func (p *Place) Close() {
	if p != nil && p.session != nil {
		p.session.Close()
		p.session, p.registered = nil, ""
	}
}
