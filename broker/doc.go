// Package broker runs Weir inside a Go program or test: Start runs one broker, StartCluster several
// in one process. The command "weir broker" starts its broker with Start too.
//
// This package has the handles, Broker and Cluster, and the operations of Config on a stopped broker.
// Package broker/internal/node assembles one run of a broker from the packages below this one. Start
// reading at Start in broker.go.
package broker
