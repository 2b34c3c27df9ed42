package branch

import (
	"context"
	"time"

	"weir/broker/internal/replication/remotelog"
)

// SchemasTopic has the schemas of a schema registry.
const SchemasTopic = schemasTopic

// SetPatience sets how long a branch tries to read from a source that does not answer.
func SetPatience(c *Config, d time.Duration) { c.patience = d }

// Load opens what the cache has of a part.
func Load(of remotelog.Part) error { return of.(*part).load() }

// ReadStarts reads the first offsets of the source, as a branch does from time to time.
func ReadStarts(ctx context.Context, b *Branch) { b.readStarts(ctx) }

// AwaitStreams waits until the branch fetches nothing for a part.
func AwaitStreams(ctx context.Context, of remotelog.Part) error {
	p := of.(*part)
	for {
		p.mu.Lock()
		n := len(p.streams)
		changed := p.changed
		p.mu.Unlock()
		if n == 0 {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
