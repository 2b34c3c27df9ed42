// Package state is the state of a schema registry: subjects with versions of schemas, levels of
// compatibility and modes. It decides what a request changes, and has the errors of Confluent's
// registry for what it refuses.
//
// State.Apply in apply.go reads the records of the topic. Register in register.go shows how a
// request becomes records: the caller writes them to the topic, and the state changes when they
// come back from there.
//
// Clients cache schema ids across a broker's reset. So the newest 32 MiB of the schemas that resets have
// removed stay readable by id until the process ends: see retired.go.
package state
