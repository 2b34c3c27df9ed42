package main

import (
	"context"
	"fmt"
	"regexp"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/commands"
	"weir/cmd/weir/internal/cutover"
	"weir/config"
)

// topicsPattern parses --topics. It returns nil without the flag.
func topicsPattern(text string) (*regexp.Regexp, error) {
	if text == "" {
		return nil, nil
	}
	pattern, err := config.TopicPattern(text)
	if err != nil {
		return nil, fmt.Errorf("--topics: %w", err)
	}
	return pattern, nil
}

func detachCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var topics string
	var now bool
	c := &cobra.Command{
		Use:   "detach",
		Short: "Let producers write to topics that follow another cluster",
		Long: `Stop following another cluster, the source. Stop the source's producers first. The command waits
until all records of a topic have been copied, and then lets producers write to the topic.

Ctrl-C stops the command; topics that are not detached yet continue to follow the source.`,
		Example: `  weir branch detach
  weir branch detach --topics 'orders.*'
  weir branch detach --now --dry-run
  weir branch detach --now`,
		Args: cobra.NoArgs,
		RunE: f.session(func(ctx context.Context, s *commands.Session, _ []string) error {
			d := &cutover.Detacher{Client: s.Client, Server: s.Server, Config: s.Config, Out: s.Out, JSON: s.JSON, DryRun: s.DryRun}
			var err error
			if d.Pattern, err = topicsPattern(topics); err != nil {
				return err
			}
			s.WarnIfTopicsHidden(ctx, "detached")
			if now {
				return d.DetachNow(ctx)
			}
			return d.Detach(ctx)
		}),
	}
	f.add(c)
	c.Flags().StringVar(&topics, "topics", "",
		"detach only topics whose whole name matches this regular `expression`, such as 'orders.*'")
	c.Flags().BoolVar(&now, "now", false,
		"do not wait for the last records of the source, and print how many are missing")
	completeNoFiles(c)
	return withDryRun(f, c)
}
