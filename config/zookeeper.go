package config

import (
	"slices"
	"strings"
	"time"
)

// The configs with which brokers find each other in ZooKeeper. They are not in the table, because Kafka 4
// does not describe them.
const (
	zooKeeperConnect           = "zookeeper.connect"
	zooKeeperConnectionTimeout = "zookeeper.connection.timeout.ms"
	zooKeeperSessionTimeout    = "zookeeper.session.timeout.ms"
	zooKeeperTLS               = "zookeeper.ssl.client.enable"
	zooKeeperSetACL            = "zookeeper.set.acl"
)

// ZooKeeper says how a broker finds other brokers in ZooKeeper.
type ZooKeeper struct {
	Connect           string // "" if it does not
	ConnectionTimeout time.Duration
	// StartTimeout replaces ConnectionTimeout while ZooKeeper is starting. By default it is longer, because
	// Confluent's image waits 40 s for ZooKeeper before it starts Kafka.
	StartTimeout   time.Duration
	SessionTimeout time.Duration
	TLS, SetACL    bool
	Replicates     bool // a replication config needs several brokers
}

// ZooKeeper returns the zero value for a branch, which is a single broker, and for a node with
// process.roles, for which Kafka ignores ZooKeeper too. An invalid timeout has Kafka's default.
func (s *Static) ZooKeeper() ZooKeeper {
	z := ZooKeeper{Connect: s.Other(zooKeeperConnect)}
	if z.Connect == "" || s.IsSet("process.roles") || len(s.List("branch")) > 0 {
		return ZooKeeper{}
	}
	timeout := func(key string, least int64, otherwise time.Duration) time.Duration {
		if ms, ok := parseWhole(s.Other(key), Int); ok && ms >= least {
			return time.Duration(ms) * time.Millisecond
		}
		return otherwise
	}
	z.SessionTimeout = timeout(zooKeeperSessionTimeout, 1, 18*time.Second)
	z.ConnectionTimeout = timeout(zooKeeperConnectionTimeout, 0, z.SessionTimeout)
	z.StartTimeout = timeout(zooKeeperConnectionTimeout, 0, max(z.SessionTimeout, time.Minute))
	z.TLS, z.SetACL = strings.EqualFold(s.Other(zooKeeperTLS), "true"), strings.EqualFold(s.Other(zooKeeperSetACL), "true")
	for _, key := range []string{"default.replication.factor", "offsets.topic.replication.factor", "min.insync.replicas"} {
		n, _ := parseWhole(s.Other(key), Int)
		z.Replicates = z.Replicates || n > 1
	}
	return z
}

// usesZooKeeperConfig reports whether the result of ZooKeeper depends on a key.
func (s *Static) usesZooKeeperConfig(key string) bool {
	used := []string{zooKeeperConnect, zooKeeperConnectionTimeout, zooKeeperSessionTimeout, zooKeeperTLS, zooKeeperSetACL}
	return slices.Contains(used, key) && s.ZooKeeper().Connect != ""
}
