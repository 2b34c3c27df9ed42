// Package broker runs Weir inside a Go program or test: Start runs one broker, StartCluster several
// in one process. The command "weir broker" starts its broker with Start too.
//
// This package has the handles, Broker and Cluster, and the operations of Config on a stopped broker.
// Package broker/internal/node assembles one run of a broker from the groups of broker/internal.
// Start reading at Start in broker.go.
//
// The directories beside internal have what programs need of a broker, such as its control API and metrics.
// The layer may import client and all layers below it, but not proxy or services.
package broker
