package container

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"weir/config"
	"weir/internal/net/zookeeper"
)

// embeddedZooKeeper keeps a broker from waiting for a ZooKeeper that the original image would have run
// in the same container. A loopback address alone does not prove that, because containers can share
// the host's network. But there, only one broker can have Kafka's default port, and the others wait
// for ZooKeeper and then join it.
func embeddedZooKeeper(given []config.Source) config.Source {
	listeners, _ := config.ParseEndpoints(value(given, "listeners"))
	hasDefaultPort := len(listeners) == 0 || slices.ContainsFunc(listeners, func(e config.Endpoint) bool {
		return e.Port == 9092 && slices.Contains([]string{"", "0.0.0.0", "localhost", "127.0.0.1"}, e.Host)
	})
	if !hasDefaultPort || value(given, "process.roles") != "" || !zookeeper.ParseAddress(value(given, "zookeeper.connect")).IsLoopback() {
		return config.Source{}
	}
	return config.FromMap(Origin, map[string]string{"zookeeper.connection.timeout.ms": "0"})
}

// ZooKeeperOption finds ZooKeeper's address in the arguments of one of Kafka's tools. replace returns
// the arguments with --bootstrap-server in its place. It is nil if there is nothing to replace.
func ZooKeeperOption(args []string) (connect string, replace func(servers string) []string) {
	if slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "--bootstrap-") || a == "--help" }) {
		return "", nil
	}
	for i, arg := range args {
		name, connect, hasValue := strings.Cut(arg, "=")
		after := i + 1
		if !hasValue && after < len(args) {
			connect, after = args[after], after+1
		}
		found := name == "--zookeeper" || name == "-zookeeper"
		if name == "--authorizer-properties" { // of kafka-acls
			connect, found = strings.CutPrefix(connect, "zookeeper.connect=")
		}
		if found {
			return connect, func(servers string) []string {
				return slices.Concat(args[:i], []string{"--bootstrap-server", servers}, args[after:])
			}
		}
	}
	return "", nil
}

// LocalBroker returns the address of a plaintext listener that a broker in this container would have,
// or "", and that broker's zookeeper.connect.
func LocalBroker(environ []string) (server, connect string) {
	if !IsContainer(environ) {
		return "", ""
	}
	sources, err := Sources(environ, config.Source{}, config.Source{})
	if err != nil {
		return "", ""
	}
	listeners, _ := config.ParseEndpoints(value(sources, "listeners"))
	listed := config.SplitList(strings.ToUpper(value(sources, protocols)))
	// The inter-broker listener's advertised address is one that containers can reach.
	for _, name := range []string{strings.ToUpper(value(sources, "inter.broker.listener.name")), "PLAINTEXT"} {
		isAdded := name == networkName(0) // it has no socket
		for _, l := range listeners {
			if l.Name != name || isAdded || l.Port == 0 || name != "PLAINTEXT" && !slices.Contains(listed, name+":PLAINTEXT") {
				continue
			}
			if l.Host == "" || net.ParseIP(l.Host).IsUnspecified() {
				l.Host = "localhost"
			}
			return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))), value(sources, "zookeeper.connect")
		}
	}
	return "", ""
}
