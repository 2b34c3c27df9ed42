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
	"weir/cmd/weir/internal/commands"
	"weir/security/jaas"
)

func kafkaDataCommand(p process) *cobra.Command {
	return group("kafka-data", "Manage the Apache Kafka files that a broker was started on",
		removeKafkaDataCommand(p))
}

func removeKafkaDataCommand(p process) *cobra.Command {
	var flags settingFlags
	var yes, dryRun bool
	c := &cobra.Command{
		Use:   "remove",
		Short: "Remove the Apache Kafka files that a broker has copied",
		Long: `A broker that starts on Apache Kafka's data leaves Kafka's files unchanged, and copies their records
in the background. When weir topics shows 100% for all topics, stop the broker and run this command.
It removes the files that the broker has copied, and lists everything that it keeps. After that, the
only way back to Apache Kafka is weir export.

The command takes the same configuration as weir broker.`,
		Example: `  weir kafka-data remove --set log.dirs=/var/lib/kafka/data --dry-run
  weir kafka-data remove --config server.properties --yes`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return removeKafkaData(flags, yes, dryRun, p) },
	}
	flags.add(c)
	c.Flags().BoolVar(&yes, "yes", false, "remove the files without asking for confirmation")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be removed and kept, and remove nothing")
	return c
}

func removeKafkaData(flags settingFlags, yes, dryRun bool, p process) error {
	static, warnings, err := flags.resolve(p.environ)
	log := brokerLog(p.err, static)
	warn(log, warnings)
	if err != nil {
		return err
	}
	agreed := yes
	var removed int64
	cfg := broker.Config{Settings: static, Logger: log, LoginFile: jaas.FileOfEnvironment(p.environ)}
	err = cfg.RemoveKafkaData(func(files broker.KafkaFiles) bool {
		for _, line := range files.Kept {
			fmt.Fprintln(p.out, "keeping", line)
		}
		if files.Deleted > 0 {
			fmt.Fprintln(p.out, "records that only Kafka's files still have, because retention or clients "+
				"have deleted them in Weir:", files.Deleted)
		}
		what := fmt.Sprintf("the Apache Kafka files that Weir has copied from %s (%s)",
			strings.Join(files.Dirs, ", "), commands.BytesText(&files.Bytes))
		if dryRun {
			fmt.Fprintln(p.out, "would remove", what)
			return false
		}
		if !yes {
			agreed = askUser(p, "Remove "+what+"?")
		}
		removed = files.Bytes
		return agreed
	})
	if err != nil || dryRun {
		return err
	}
	if !agreed {
		return errors.New("nothing was removed: to skip the confirmation, add --yes")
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
