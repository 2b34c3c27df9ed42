// Package logging has the named loggers of a broker. Clients can change their levels (KIP-412). It
// also has Repeats, which prevents one host from filling the log with the same line. Start with
// Loggers.
package logging
