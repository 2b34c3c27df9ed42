package server

import (
	"context"
	"slices"
	"strings"
	"time"
)

// resolver looks up host names and addresses. It is a net.Resolver, except in tests.
type resolver interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	LookupAddr(ctx context.Context, address string) ([]string, error)
}

// machineName returns the name of this machine. The broker advertises it for a listener on all
// interfaces that has no advertised host. If the name cannot be resolved, machineName returns
// "localhost", so that at least clients on the same machine can connect. Kafka does not start in
// that case.
//
// Like Kafka, machineName prefers the full name that belongs to the machine's address. In a pod of
// Kubernetes, other pods know only the full name, such as kafka-0.kafka.shop.svc.cluster.local.
func machineName(ctx context.Context, hostnameOf func() (string, error), lookup resolver) string {
	hostname, err := hostnameOf()
	if err != nil {
		return "localhost"
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	addresses, err := lookup.LookupHost(ctx, hostname)
	if err != nil || len(addresses) == 0 {
		return "localhost"
	}
	full, err := lookup.LookupAddr(ctx, addresses[0])
	if err != nil || len(full) == 0 {
		return hostname
	}
	// A name from DNS may belong to another machine, so it has to lead back here.
	back, err := lookup.LookupHost(ctx, full[0])
	if err != nil || !slices.Contains(back, addresses[0]) {
		return hostname
	}
	return strings.TrimSuffix(full[0], ".")
}
