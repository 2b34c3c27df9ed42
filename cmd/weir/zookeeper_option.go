package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"weir/client"
	"weir/cmd/weir/internal/container"
	"weir/cmd/weir/internal/tools"
	"weir/internal/net/zookeeper"
	"weir/internal/sys/steady"
	"weir/security/jaas"
)

// zooKeeperWait is how long a tool waits for a broker to register: the tools' default.api.timeout.ms.
const zooKeeperWait = time.Minute

// errStored means that a tool has done its work without a broker.
var errStored = errors.New("the credentials are stored in ZooKeeper")

// replaceZooKeeper replaces ZooKeeper's address in the arguments of one of Kafka's tools by the
// addresses of its brokers. If there are none, and the tool only sets SCRAM credentials, it stores them in
// ZooKeeper instead, and returns errStored.
func replaceZooKeeper(ctx context.Context, c tools.Command, environ, args []string, s tools.Streams) ([]string, error) {
	connect, replace := container.ZooKeeperOption(args)
	if replace == nil {
		return args, nil
	}
	ctx, cancel := context.WithTimeout(ctx, zooKeeperWait)
	defer cancel()
	user, credentials, err := c.AddedCredentials(replace(connect))
	if err != nil {
		return nil, err
	}
	servers, err := findBrokers(ctx, environ, connect, credentials, s.Err)
	if errors.Is(err, errStored) {
		fmt.Fprintf(s.Err, "No broker is running. The cluster with zookeeper.connect=%s imports the credentials when it starts.\n", connect)
		fmt.Fprintf(s.Out, "Completed updating config for user %s.\n", user)
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("cannot find a broker through ZooKeeper at %s: %w. To connect without ZooKeeper, "+
			"replace --zookeeper with --bootstrap-server HOST:PORT", connect, err)
	}
	return replace(servers), nil
}

// findBrokers waits for the plaintext listeners of a ZooKeeper's brokers. In a broker's container, it
// needs no ZooKeeper, because health checks must work without one.
func findBrokers(ctx context.Context, environ []string, connect string, credentials []byte, warnings io.Writer) (string, error) {
	address := zookeeper.ParseAddress(connect)
	local, localConnect := container.LocalBroker(environ)
	own := zookeeper.ParseAddress(localConnect)
	isLocalUp := func() bool {
		c, err := net.DialTimeout("tcp", local, time.Second)
		return err == nil && c.Close() == nil
	}
	// A health check may omit the chroot.
	mayBeLocal := localConnect == "" || slices.ContainsFunc(address.Servers, func(s string) bool { return slices.Contains(own.Servers, s) }) &&
		(address.Chroot == own.Chroot || address.Chroot == "/")
	var last error
	for warnAt := time.Now().Add(client.WarnAfter); ; {
		if connect == localConnect && isLocalUp() {
			return local, nil
		}
		found, err := zookeeper.Find(ctx, address, "PLAINTEXT")
		switch {
		case err == nil:
			for advertised, actual := range found.Direct {
				client.Redirect(advertised, actual)
			}
			return strings.Join(found.Bootstrap, ","), nil
		case (mayBeLocal || address.IsLoopback() && !errors.Is(err, zookeeper.ErrNoBrokers)) && isLocalUp():
			return local, nil
		case errors.Is(err, zookeeper.ErrUnusable) && (local == "" || localConnect == "" && !address.IsLoopback()):
			return "", err // and no local broker is starting
		case errors.Is(err, zookeeper.ErrNoBrokers) && credentials != nil:
			secret, refusal := jaas.ZooKeeperSecret(jaas.FileOfEnvironment(environ))
			if refusal == nil || errors.Is(refusal, jaas.ErrNoClient) {
				refusal = zookeeper.StoreUser(ctx, address, secret, credentials)
			}
			if refusal == nil {
				return "", errStored
			}
			if ctx.Err() == nil || last == nil {
				last = fmt.Errorf("%w; the user cannot be stored in ZooKeeper either: %w", err, refusal)
			}
		case ctx.Err() == nil || last == nil:
			last = err
		}
		if time.Now().After(warnAt) {
			warnAt = warnAt.Add(zooKeeperWait)
			fmt.Fprintf(warnings, "Waiting for a broker of ZooKeeper at %s: %v\n", connect, last)
		}
		if steady.Sleep(ctx, 500*time.Millisecond) != nil {
			return "", last
		}
	}
}
