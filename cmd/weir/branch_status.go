package main

import (
	"context"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/commands"
)

func branchStatusCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var topics string
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the progress of copying another cluster",
		Long: `Show the state and lag of each topic that this cluster copies from another one, the source, or why
it is not copied. The command changes nothing.

The exit code is 1 if anything cannot be copied or is unknown. Lag alone is not an error.`,
		Example: `  weir branch status -b new:9092
  weir branch status --topics 'orders.*' --json`,
		Args:    cobra.NoArgs,
		PreRunE: rejectEmpty,
		RunE: f.session(func(ctx context.Context, s *commands.Session, _ []string) error {
			pattern, err := topicsPattern(topics)
			if err != nil {
				return err
			}
			return s.BranchStatus(ctx, pattern)
		}),
	}
	f.add(c)
	c.Flags().StringVar(&topics, "topics", "",
		"show only topics whose whole name matches this regular `expression`, such as 'orders.*'")
	completeNoFiles(c)
	return c
}
