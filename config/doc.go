// Package config defines all settings: their names, types, defaults, valid values and
// documentation, and whether they can change while a broker runs. It performs no I/O. Callers pass
// in the contents of files, the environment and the flags.
//
// Start reading at tables.go, which lists the tables of settings. resolve.go merges the sources at
// start, check.go checks changes of a running broker, and topic.go has the settings that partitions
// read.
//
// To add a setting, add a row to the table of its scope, in the order of names, and correct the
// count in TestRows. If Kafka has no such setting, set Weir. For a topic setting, also set
// Internal: brokers then describe it only if it has a value. If partitions act on the setting, set
// Honoured, and add a field to Topic and a case to setValue in compile.go. Then describe the
// setting in docs/reference/configuration.md.
//
// The layer has the configs of all programs. It may import protocol and internal.
package config
