package commands

import (
	"context"
	"fmt"
	"io"
)

// checkFirst runs a command on several names only after its dry run has succeeded for all of them,
// so that a mistaken name changes nothing.
func (s *Session) checkFirst(
	ctx context.Context, names []string, run func(*Session, context.Context, []string) error,
) error {
	if names = distinct(names); len(names) > 1 && !s.DryRun {
		dry := *s
		dry.DryRun, dry.Out, dry.Err = true, io.Discard, io.Discard
		if err := run(&dry, ctx, names); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	return run(s, ctx, names)
}
