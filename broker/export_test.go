package broker

import (
	"time"

	"weir/internal/net/resolve"
)

// WaitForMetadata returns a configuration with which requests wait for newer metadata for up to
// most.
func WaitForMetadata(most time.Duration) Config { return Config{catchUp: most} }

// WithLookup returns c with another DNS server for the names of nodes. c must have a Dial.
func WithLookup(c Config, lookup resolve.Lookup) Config {
	c.lookup = lookup
	return c
}
