package main

import (
	"github.com/spf13/cobra"

	"weir/config"
)

func branchCommand(p process) *cobra.Command {
	c := &cobra.Command{
		Use:   "branch host:port",
		Short: "Run a broker that starts with the topics of another cluster",
		Long: `Run a broker that starts with the topics, records and consumer groups of another Kafka cluster, the
source. Records have the same offsets as in the source, and groups resume at their committed
offsets.

Nothing is copied at startup: the broker fetches the source's records when a client requests them.
New records stay in the branch, and the source never changes.

A restart continues the same branch. A branch from another time or another source needs an empty
data directory.

With --follow, the broker copies all records, including new ones, until you run weir branch detach.
Use it to migrate a cluster, and weir branch status to see the progress.`,
		Example: `  weir branch staging:9092
  weir branch staging:9092 --command-config staging.properties --topics 'orders.*'
  weir branch staging:9092 --at 2026-12-01T08:00
  weir branch staging:9092 --port 9192 --set log.dirs=branch`,
		Args: cobra.ExactArgs(1),
	}
	var flags settingFlags
	flags.add(c)
	flags.ports.add(c)
	flags.ephemeral.addFlag(c)
	b := addBranchFlags(c)
	c.RunE = func(_ *cobra.Command, args []string) error {
		flags.sets = append(flags.sets, b.settings(args[0])...)
		return runBroker(flags, p)
	}
	c.AddCommand(branchStatusCommand(p), detachCommand(p))
	return c
}

// branchFlags are the flags that only a branch has. Each sets a setting.
type branchFlags struct {
	clientConfig string
	topics       string
	at           string
	copies       bool
	follows      bool
}

func addBranchFlags(c *cobra.Command) *branchFlags {
	f := &branchFlags{}
	c.Flags().StringVar(&f.clientConfig, "command-config", "",
		"read the client configuration for the source, such as its credentials, from this properties `file`")
	c.Flags().StringVar(&f.topics, "topics", "",
		"include only topics whose whole name matches this regular `expression`, such as 'orders.*'")
	c.Flags().StringVar(&f.at, "at", "",
		"exclude records from this `time` on, such as 2026-01-31T12:00, or of the last 7d; the default zone "+
			"is local time")
	c.Flags().BoolVar(&f.copies, "copy", false,
		"copy all records in the background, until the branch no longer needs the source")
	c.Flags().BoolVar(&f.follows, "follow", false,
		"migrate the source to this broker: copy its records, including new ones, until weir branch detach")
	c.MarkFlagsMutuallyExclusive("follow", "at")
	c.MarkFlagsMutuallyExclusive("follow", "copy")
	return f
}

// settings returns the settings of a branch of the source, as key=value.
func (f *branchFlags) settings(source string) []string {
	sets := []string{"branch=" + source}
	if f.follows {
		sets = []string{config.Follow + "=" + source}
	}
	for _, x := range []struct{ key, value string }{
		{"branch.command.config", f.clientConfig},
		{"branch.topics", f.topics},
		{"branch.at", f.at},
	} {
		if x.value != "" {
			sets = append(sets, x.key+"="+x.value)
		}
	}
	if f.copies {
		sets = append(sets, "branch.copy=true")
	}
	return sets
}
