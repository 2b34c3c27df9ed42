package services

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"weir/client"
	"weir/internal/net/zookeeper"
	"weir/internal/sys/steady"
)

// zooKeeperWait is how long a service waits for a broker to register.
const zooKeeperWait = time.Minute

// FindBrokers waits for the bootstrap servers of a schema registry or REST proxy that has only
// ZooKeeper's address. If ZooKeeper yields none, a running broker at the default address is used: it may
// be Kafka, or a single Weir broker whose ZooKeeper was removed.
func FindBrokers(log *slog.Logger, connect, protocol, defaultServer string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), zooKeeperWait)
	defer cancel()
	log.Info("looking for brokers in ZooKeeper", "zookeeper", connect)
	protocol = strings.ToUpper(cmp.Or(protocol, "PLAINTEXT"))
	for {
		found, err := zookeeper.Find(ctx, zookeeper.ParseAddress(connect), protocol)
		if err == nil {
			for advertised, actual := range found.Direct {
				client.Redirect(advertised, actual)
			}
			return strings.Join(found.Bootstrap, ","), nil
		}
		if c, dialErr := net.DialTimeout("tcp", defaultServer, time.Second); dialErr == nil {
			log.Warn("found no broker in ZooKeeper; using the default address", "broker", defaultServer, "error", err)
			return defaultServer, c.Close()
		}
		if steady.Sleep(ctx, 500*time.Millisecond) != nil {
			return "", fmt.Errorf("cannot find a broker through ZooKeeper at %s: %w", connect, err)
		}
	}
}
