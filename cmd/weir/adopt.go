package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/broker"
	"weir/cmd/weir/commands"
)

func adoptCommand(p process) *cobra.Command {
	var flags settingFlags
	var yes bool
	c := &cobra.Command{
		Use:   "adopt",
		Short: "Remove the files of Apache Kafka that a broker has copied",
		Long: `A broker that starts on the data of Apache Kafka leaves Kafka's files as they are, and copies their
records in the background. When weir topics shows 100% for all topics, stop the broker: weir adopt
then removes Kafka's files. After that, Apache Kafka can only start on the data that weir export
writes.

The settings are those of weir broker.`,
		Example: `  weir adopt --set log.dirs=/var/lib/kafka/data
  weir adopt --config server.properties --yes`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return runAdopt(flags, yes, p) },
	}
	flags.add(c)
	c.Flags().BoolVar(&yes, "yes", false, "remove the files without a question")
	return c
}

func runAdopt(flags settingFlags, yes bool, p process) error {
	static, warnings, err := flags.resolve(p.environ)
	log := brokerLog(p.err, static)
	warn(log, warnings)
	if err != nil {
		return err
	}
	agreed := yes
	var removed int64
	cfg := broker.Config{Settings: static, Logger: log, LoginFile: loginFile(p.environ)}
	err = cfg.AdoptKafka(func(dirs []string, bytes int64) bool {
		if !yes {
			agreed = askUser(p, fmt.Sprintf("Remove the files of Apache Kafka in %s (%s)?",
				strings.Join(dirs, ", "), commands.BytesText(&bytes)))
		}
		removed = bytes
		return agreed
	})
	if err == nil && !agreed {
		err = errors.New("nothing was removed: to remove the files without a question, add --yes")
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(p.out, "removed %s of Apache Kafka's files\n", commands.BytesText(&removed))
	return nil
}

// askUser asks a question on the terminal. The answer is no if there is no terminal.
func askUser(p process, question string) bool {
	if !commands.Terminal(os.Stdin) {
		return false
	}
	fmt.Fprintf(p.err, "%s [y/N] ", question)
	line, _ := bufio.NewReader(os.Stdin).ReadString('\n')
	return slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(line)))
}
