package zookeeper

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/go-zookeeper/zk"
)

// RegisterAsKafka lists a member in /brokers/ids until the session ends, because launchers count the brokers there.
// It leaves a chroot alone that Kafka has used: Kafka would take the broker for one of its own, or could not register
// under that id after a rollback. It also does nothing after Restrict: open znodes would weaken the ACLs of a later
// Kafka, and restricted ones would lock it out.
func (s *Session) RegisterAsKafka(ctx context.Context, b Broker) error {
	data, err := kafkaRegistration(b)
	if isRestricted := !slices.Equal(s.acl, zk.WorldACL(zk.PermAll)); err != nil || isRestricted {
		return err
	}
	return s.do(ctx, func() error {
		for _, name := range []string{"/cluster/id", "/controller_epoch"} {
			if exists, _, err := s.zk.Exists(s.root + name); exists || err != nil {
				return err
			}
		}
		// The znode of a killed process or a lost connection would vanish with its session.
		name := s.root + "/brokers/ids/" + strconv.Itoa(int(b.Node))
		if err := s.zk.Delete(name, -1); err != nil && !errors.Is(err, zk.ErrNoNode) {
			return err
		}
		_, err := s.create(name, data, zk.FlagEphemeral, s.acl)
		return err
	})
}

// kafkaRegistration returns version 4 of Kafka's BrokerIdZNode.
func kafkaRegistration(b Broker) ([]byte, error) {
	endpoints, protocols := []string{}, map[string]string{}
	fields := map[string]any{"version": 4, "host": nil, "port": -1, "jmx_port": -1,
		"timestamp": strconv.FormatInt(time.Now().UnixMilli(), 10)}
	for _, l := range b.Listeners {
		endpoints, protocols[l.Name] = append(endpoints, l.Name+"://"+l.Advertised), l.Protocol
		if host, port, err := net.SplitHostPort(l.Advertised); err == nil && l.Protocol == "PLAINTEXT" && fields["host"] == nil {
			fields["host"], fields["port"] = host, json.Number(port)
		}
	}
	fields["endpoints"], fields["listener_security_protocol_map"] = endpoints, protocols
	return json.Marshal(fields)
}

// KafkaUsers returns the users for which Kafka's own tool has stored SCRAM credentials in /config/users, and only
// reads. It asks isNew about each name first, so that a caller can skip those that it knows.
func (s *Session) KafkaUsers(ctx context.Context, isNew func(name string) bool) (users []string, err error) {
	dir := s.root + "/config/users"
	err = s.do(ctx, func() error {
		znodes, _, err := s.zk.Children(dir)
		if errors.Is(err, zk.ErrNoNode) {
			return nil
		}
		for _, znode := range znodes {
			name, invalid := url.PathUnescape(znode) // Kafka's Sanitizer
			if invalid != nil || !isNew(name) {
				continue
			}
			// Other entries have only quotas. An ACL hides which kind this is.
			if data, _, err := s.zk.Get(dir + "/" + znode); bytes.Contains(data, []byte(`"SCRAM-SHA-`)) || errors.Is(err, zk.ErrNoAuth) {
				users = append(users, name)
			} else if err != nil && !errors.Is(err, zk.ErrNoNode) {
				return err
			}
		}
		return err
	})
	slices.Sort(users)
	return users, err
}
