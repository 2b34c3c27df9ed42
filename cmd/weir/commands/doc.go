// Package commands contains the commands of weir for people: topics, groups, users, consume and
// others. They have few flags, print readable tables, and work with any Kafka cluster. Kafka's own
// command-line tools, which scripts use, are in package tools.
//
// Start reading at Connect in session.go. The command lines are in cmd/weir/commands.go.
package commands
