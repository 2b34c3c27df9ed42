package commands

import (
	"context"
	"fmt"
	"time"

	"weir/client"
)

// cancelTime is how long a user at a terminal has to read a warning and cancel the command.
const cancelTime = 10 * time.Second

// warnOfSchemaLoss warns before a schema registry's topic or its records are deleted. On a terminal it
// then waits. It never asks, because a script that was started from a terminal would block.
func (s *Session) warnOfSchemaLoss(ctx context.Context, names ...string) error {
	found := s.FindSchemaTopics(ctx, names...)
	for _, name := range found {
		content, consequence := client.RegistryLoss(name)
		s.warn("topic %s stores the %s of a schema registry; %s", name, content, consequence)
	}
	if len(found) == 0 || s.DryRun || !Terminal(s.Err) {
		return nil
	}
	fmt.Fprintf(s.Err, "The deletion starts in %v. Press Ctrl-C to cancel it.\n", cancelTime)
	select {
	case <-time.After(cancelTime):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
