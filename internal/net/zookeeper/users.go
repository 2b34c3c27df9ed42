package zookeeper

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"
)

// userPrefix begins the persistent znodes with SCRAM credentials that no cluster has imported yet. They are beside the
// brokers' znodes, so Watch notices them, and Restrict decides who can add them.
const userPrefix = "user-"

// StoreUser leaves a user's credentials for the cluster of a chroot. As with Kafka's tool, only those who have the
// secret can read them, unless it is empty.
func StoreUser(ctx context.Context, a Address, secret string, credentials []byte) error {
	acl := zk.WorldACL(zk.PermAll)
	if secret != "" {
		acl = zk.DigestACL(zk.PermAll, "weir", secret)
	}
	s, err := Open(ctx, a, new(net.Dialer).DialContext, 2*connectTimeout)
	if err != nil {
		return err
	}
	defer s.Close()
	return s.do(ctx, func() error {
		isKafka, _, err := s.zk.Exists(s.root + "/controller")
		if isKafka {
			return errors.New("a broker of Apache Kafka is running there, and would not import it")
		}
		if err == nil {
			err = s.authenticate(secret)
		}
		if err == nil {
			_, err = s.create(s.dir+"/"+userPrefix, credentials, zk.FlagSequence, acl)
		}
		return err
	})
}

// Users returns the znodes of StoreUser, oldest first.
func (s *Session) Users(ctx context.Context) (names []string, err error) {
	err = s.do(ctx, func() (err error) {
		names, _, err = s.zk.Children(s.dir)
		return err
	})
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, userPrefix) })
	slices.Sort(names)
	return names, err
}

// TakeUser deletes one of Users, and returns its credentials, or nil if another session was faster.
func (s *Session) TakeUser(ctx context.Context, name, secret string) (credentials []byte, err error) {
	err = s.do(ctx, func() error {
		if err := s.authenticate(secret); err != nil {
			return err
		}
		data, _, err := s.zk.Get(s.dir + "/" + name)
		if err == nil {
			err = s.zk.Delete(s.dir+"/"+name, -1)
		}
		if err == nil {
			credentials = data
		} else if !errors.Is(err, zk.ErrNoNode) {
			return err
		}
		return nil
	})
	return credentials, err
}
