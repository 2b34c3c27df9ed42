// Package rpk has the commands of Redpanda's rpk and the routes of its admin API that health checks and
// init containers use. Package container translates the flags of redpanda start.
//
// Start with Run and ListenAdmin.
package rpk
