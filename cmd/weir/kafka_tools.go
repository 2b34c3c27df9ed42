package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/tools"
)

// kafkaCommand runs one of Kafka's tools if the program was called by its name, or with the name as
// the first argument. Otherwise ok is false.
func kafkaCommand(args []string) (code int, ok bool) {
	if c, found := tools.Find(args[0]); found {
		return runKafka(c, args[1:]), true
	}
	if len(args) > 1 {
		if c, found := tools.Find(args[1]); found {
			return runKafka(c, args[2:]), true
		}
	}
	return 0, false
}

// runKafka runs a tool until it ends or a signal stops it. After a signal, the exit code is 128
// plus the number of the signal, as with a JVM.
func runKafka(c tools.Command, args []string) int {
	// Without this, a write to a closed pipe kills the process. Kafka's tools ignore it.
	signal.Ignore(syscall.SIGPIPE)
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	ended := make(chan int, 1)
	go func() { ended <- runTool(ctx, c, args) }()
	select {
	case code := <-ended:
		cancel()
		return code
	case s := <-signals:
		cancel()
		select {
		case <-ended: // the tool leaves its group and prints what it has
		case <-signals: // a second signal ends the tool at once
		}
		return 128 + int(s.(syscall.Signal))
	}
}

func runTool(ctx context.Context, c tools.Command, given []string) int {
	streams := tools.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}
	args, err := replaceZooKeeper(ctx, c, os.Environ(), given, streams)
	if errors.Is(err, errStored) {
		return 0
	}
	if err != nil {
		process{err: os.Stderr}.printError(err)
		return 1
	}
	run := c.Run
	if !slices.Equal(args, given) {
		run = c.RunViaZooKeeper
	}
	return run(ctx, args, streams)
}

// kafkaCommands lets completion and suggestions know Kafka's tools.
func kafkaCommands(p process) []*cobra.Command {
	var all []*cobra.Command
	for _, c := range tools.All {
		all = append(all, &cobra.Command{
			Use: c.Name, Short: c.Short, DisableFlagParsing: true,
			RunE: func(cmd *cobra.Command, args []string) error {
				code := c.Run(cmd.Context(), args, tools.Streams{In: os.Stdin, Out: p.out, Err: p.err})
				if code != 0 {
					return exitCode(code)
				}
				return nil
			},
		})
	}
	return all
}

// exitCode is the exit code of a tool that has printed its error.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }
