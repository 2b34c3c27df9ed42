// Package virtual runs clusters of real brokers in virtual time: in a testing/synctest bubble, with
// default timeouts, an in-memory network and real files. Its tests are scripted scenarios and random
// schedules of faults. docs/contributing/testing.md explains how to add one, and what cannot be injected.
//
// The tests need the build tag synctests. Without it, franz-go holds a sync.Mutex while it waits for
// the network, which stops the virtual clock.
//
// Start reading at scenarios_test.go, then at run.go and check.go.
package virtual
