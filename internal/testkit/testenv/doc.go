// Package testenv makes tests independent of the environment variables of the machine: of those
// that configure Kafka or Weir, and of spaces in TMPDIR. It also tells whether the race
// detector is on, and shortens tests under -short.
package testenv
