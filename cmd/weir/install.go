package main

import (
	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/install"
)

func installCommand(p process) *cobra.Command {
	var isHome bool
	c := &cobra.Command{
		Use:   "install-commands DIR",
		Short: "Create links for Kafka's commands in a directory",
		Long: `Create a link to this program for each of Kafka's commands, such as kafka-topics and
kafka-topics.sh. Existing links are replaced, but regular files are not: your own kafka-run-class
script stays in use, and any other is an error. The directory is created if it does not exist.

With --home, DIR stands in for Kafka's distribution (KAFKA_HOME): the commands go into DIR/bin, and
sample properties files into DIR/config. Files that exist there are kept.

On Windows, the command writes scripts such as kafka-topics.bat, named like those in Kafka's
bin\windows directory.`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return install.Commands(args[0], isHome, p.out)
		},
	}
	c.Flags().BoolVar(&isHome, "home", false, "lay out DIR like Kafka's distribution, with bin and config")
	return c
}
