// Package realm checks the names and passwords of HTTP clients against a file of users in the
// format of Jetty, which Confluent's programs read.
//
// Start with Open.
package realm
