package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"weir/broker"
	"weir/config"
)

// clusterSettings are the settings that --nodes chooses for each broker, and those that name other
// nodes.
var clusterSettings = []string{
	"node.id", "broker.id", "process.roles", "cluster.join", "controller.quorum.voters",
	"controller.quorum.bootstrap.servers", "advertised.listeners", "metadata.log.dir",
}

// nodes are the brokers of this process. The services are clients of the first broker.
type nodes struct {
	first   *broker.Broker
	cluster *broker.Cluster // nil: there is only the first broker
}

func (e *ephemeralBroker) addNodesFlag(c *cobra.Command) {
	c.Flags().IntVar(&e.nodes, "nodes", 1, "with --ephemeral: run a cluster of this many brokers in this process")
}

// startNodes starts the broker, or with --nodes the brokers of a cluster.
func (e *ephemeralBroker) startNodes(ctx context.Context, cfg broker.Config) (*nodes, error) {
	switch {
	case e.nodes == 1:
		b, err := broker.Start(ctx, cfg)
		return &nodes{first: b}, err
	case e.nodes < 1:
		return nil, fmt.Errorf("--nodes %d: must be at least 1", e.nodes)
	case !e.on:
		return nil, errors.New("--nodes requires --ephemeral: docs/operate/cluster.md explains how to run a cluster without it")
	}
	static := cfg.Settings
	for _, name := range clusterSettings {
		if static.IsSet(name) {
			return nil, fmt.Errorf("%s cannot be set with --nodes, which chooses it for each broker", name)
		}
	}
	if dirs := static.LogDirs(); len(dirs) > 1 {
		return nil, fmt.Errorf("log.dirs=%s: with --nodes, specify a single directory", strings.Join(dirs, ","))
	}
	cluster := broker.ClusterConfig{Config: cfg, Dir: static.LogDirs()[0], Sources: e.sources}
	if static.Origin("listeners") != ephemeralFlag {
		cluster.SetOf = func(id int32) []string { return []string{listenersOf(id, static.String("listeners"))} }
	}
	c, err := broker.StartCluster(ctx, e.nodes, cluster)
	if err != nil {
		return nil, err
	}
	return &nodes{first: c.Broker(1), cluster: c}, nil
}

// listenersOf returns the setting listeners of a broker. The first broker has the ports that the
// user has named, and the others have free ports.
func listenersOf(id int32, given string) string {
	endpoints, bad := config.ParseEndpoints(given)
	if id == 1 || bad != "" {
		return "listeners=" + given
	}
	var all []string
	for _, e := range endpoints {
		e.Port = 0
		all = append(all, e.String())
	}
	return "listeners=" + strings.Join(all, ",")
}

// brokers returns all brokers, by node id.
func (n *nodes) brokers() []*broker.Broker {
	if n.cluster == nil {
		return []*broker.Broker{n.first}
	}
	var all []*broker.Broker
	for id := int32(1); n.cluster.Broker(id) != nil; id++ {
		all = append(all, n.cluster.Broker(id))
	}
	return all
}

// ready describes the brokers.
func (n *nodes) ready() string {
	var all []string
	for _, b := range n.brokers() {
		all = append(all, b.Ready())
	}
	return strings.Join(all, "; ")
}

func (n *nodes) close() error {
	if n.cluster == nil {
		return n.first.Close()
	}
	return n.cluster.Close()
}
