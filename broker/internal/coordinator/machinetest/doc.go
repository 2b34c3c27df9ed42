// Package machinetest helps the tests of all coordinators to run a coordinator.Machine in virtual
// time. It has a log, which can be compacted and replayed, and timers. It also reads records that
// Kafka has written. Start with Log.
package machinetest
