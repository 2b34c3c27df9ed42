package zookeeper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

// State says how far a broker is from belonging to a cluster.
type State string

// The states of a broker.
const (
	Empty    State = "empty"    // it has no data, and waits for its turn or for a cluster
	Claiming State = "claiming" // it bootstraps a cluster, and serves nobody yet
	Member   State = "member"   // it belongs to a cluster
)

// Broker is the content of a znode. Brokers of different releases read it, so fields are only added.
type Broker struct {
	State     State      `json:"state"`
	Process   string     `json:"process"` // differs at each start
	Address   string     `json:"address"` // at which other nodes connect
	Cluster   string     `json:"cluster,omitempty"`
	Node      int32      `json:"node"`
	Host      string     `json:"host,omitempty"` // the IP address from which it reaches ZooKeeper; Register sets it
	Listeners []Listener `json:"listeners,omitempty"`
}

// Listener is a broker's listener for clients.
type Listener struct {
	Name       string `json:"name,omitempty"`
	Protocol   string `json:"protocol"`
	Advertised string `json:"advertised"`
	Port       int32  `json:"port"` // that it is bound to
}

const znodePrefix = "broker-"

// Register adds a broker to the end of the list, and then removes this session's earlier znode. So
// the broker is never absent, and each change triggers Watch.
func (s *Session) Register(ctx context.Context, b Broker) error {
	b.Host, _, _ = net.SplitHostPort(s.socket.LocalAddr().String())
	data, err := json.Marshal(b)
	if err != nil {
		return err
	}
	return s.do(ctx, func() (err error) {
		earlier := s.own
		if s.own, err = s.create(s.dir+"/"+znodePrefix, data, zk.FlagEphemeralSequential, s.acl); err != nil || earlier == "" {
			return err
		}
		return s.zk.Delete(earlier, -1)
	})
}

// create also creates missing parents, as Kafka creates its chroot.
func (s *Session) create(name string, data []byte, flags int32, acl []zk.ACL) (string, error) {
	created, err := s.zk.Create(name, data, flags, acl)
	if !errors.Is(err, zk.ErrNoNode) || path.Dir(name) == "/" {
		return created, err
	}
	if err := s.ensure(path.Dir(name)); err != nil {
		return "", err
	}
	return s.zk.Create(name, data, flags, acl)
}

// ensure creates a persistent znode if it is missing. It is open to all, because Kafka may use the chroot later.
func (s *Session) ensure(name string) error {
	if _, err := s.create(name, nil, zk.FlagPersistent, zk.WorldACL(zk.PermAll)); !errors.Is(err, zk.ErrNodeExists) {
		return err
	}
	return nil
}

// Restrict lets only sessions with the same secret change the list of brokers. As with Kafka's znodes,
// everyone can read it. Call it before Register.
func (s *Session) Restrict(ctx context.Context, secret string) error {
	s.acl = append(zk.DigestACL(zk.PermAll, "weir", secret), zk.WorldACL(zk.PermRead)...)
	return s.do(ctx, func() error {
		if err := s.authenticate(secret); err != nil {
			return err
		}
		if err := s.ensure(s.dir); err != nil {
			return err
		}
		for _, name := range []string{path.Dir(s.dir), s.dir} {
			if _, err := s.zk.SetACL(name, s.acl, -1); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Session) authenticate(secret string) error {
	if secret == "" {
		return nil
	}
	return s.zk.AddAuth("digest", []byte("weir:"+secret))
}

// Brokers returns the brokers in the order of their registration. The list is a snapshot, and not
// older than this session's last Register. A killed broker stays in it until its session times out.
func (s *Session) Brokers(ctx context.Context) (all []Broker, err error) {
	err = s.do(ctx, func() (err error) {
		for err = zk.ErrNoNode; errors.Is(err, zk.ErrNoNode); { // a znode was removed after it was listed
			all, err = s.read()
		}
		return err
	})
	return all, err
}

func (s *Session) read() (all []Broker, err error) {
	names, _, err := s.zk.Children(s.dir)
	if err != nil && !errors.Is(err, zk.ErrNoNode) {
		return nil, err
	}
	if s.own != "" && !slices.Contains(names, path.Base(s.own)) {
		return nil, fmt.Errorf("znode %s was deleted", s.own)
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		if !strings.HasPrefix(name, znodePrefix) {
			continue
		}
		data, _, err := s.zk.Get(s.dir + "/" + name)
		if err != nil {
			return nil, err
		}
		var b Broker
		if err := json.Unmarshal(data, &b); err != nil {
			return nil, fmt.Errorf("znode %s/%s does not describe a broker, so delete it: %w", s.dir, name, err)
		}
		all = append(all, b)
	}
	return all, nil
}

// Wait returns true when the list has changed, or the session or the context has ended, and false after a timeout.
type Wait func(timeout <-chan time.Time) bool

// Watch notices the changes after this call. The session has registered a broker.
func (s *Session) Watch(ctx context.Context) (wait Wait, err error) {
	var changed <-chan zk.Event
	err = s.do(ctx, func() (err error) {
		_, _, changed, err = s.zk.ChildrenW(s.dir)
		return err
	})
	return func(timeout <-chan time.Time) bool {
		select {
		case <-timeout:
			return false
		case <-changed:
		case <-s.lost.Done():
		case <-ctx.Done():
		}
		return true
	}, err
}

// Latest returns the brokers without those whose address has been registered again: these are
// leftovers of a lost connection or a killed process.
func Latest(all []Broker) (latest []Broker) {
	last := map[string]int{}
	for i, b := range all {
		last[b.Address] = i
	}
	for i, b := range all {
		if last[b.Address] == i {
			latest = append(latest, b)
		}
	}
	return latest
}

// SplitRemedy says what to do about brokers that share a ZooKeeper but not a cluster.
const SplitRemedy = "Weir never merges clusters. To get one, stop the brokers of all clusters but one, move their data " +
	"directories elsewhere, and start them again with a running ZooKeeper or with cluster.join; their records are not " +
	"copied. If the clusters should be separate, give each its own chroot in zookeeper.connect."
