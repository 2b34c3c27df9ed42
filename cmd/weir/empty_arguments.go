package main

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
)

// selectingFlags select what a command changes. Without them, it changes everything or a default.
var selectingFlags = []string{
	"bootstrap-server", "command-config", "config", "group", "host", "partition", "to", "topic", "topics",
	"transactional-id",
}

// guardChanges applies rejectEmpty to the destructive commands, which all have --dry-run or --yes.
func guardChanges(c *cobra.Command) {
	if c.Flags().Lookup("dry-run") != nil || c.Flags().Lookup("yes") != nil {
		c.PreRunE = rejectEmpty
	}
	for _, sub := range c.Commands() {
		guardChanges(sub)
	}
}

// rejectEmpty rejects empty arguments and selecting flags. They come from unset shell variables,
// and must not count as omitted.
func rejectEmpty(c *cobra.Command, args []string) error {
	if i := slices.Index(args, ""); i >= 0 {
		return fmt.Errorf("argument %d is empty, so nothing was changed: the usage is %s", i+1, c.UseLine())
	}
	for _, name := range selectingFlags {
		if !c.Flags().Changed(name) {
			continue
		}
		f := c.Flag(name)
		values := []string{f.Value.String()}
		if list, ok := f.Value.(interface{ GetSlice() []string }); ok {
			values = list.GetSlice()
		}
		if len(values) == 0 || slices.Contains(values, "") {
			return fmt.Errorf("--%s has an empty value, so nothing was changed: specify one, or see %s --help",
				name, c.CommandPath())
		}
	}
	return nil
}
