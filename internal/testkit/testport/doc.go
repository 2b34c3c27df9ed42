// Package testport finds ports for servers that tests stop and start again. A server that a test
// starts only once listens on port 0 instead.
package testport
