// Package socket reads and writes short pieces of data with less overhead than the standard
// library. It also opens listeners in the same way on every system, speeds up connections within
// one machine, and extracts the cause of a socket error. Start reading at Read in socket_linux.go.
package socket
