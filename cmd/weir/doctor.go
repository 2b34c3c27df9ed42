package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/doctorrun"
)

func doctorCommand(p process) *cobra.Command {
	var f clusterFlags
	var topic, release string
	var asJSON bool
	limit := period(5 * time.Second)
	c := &cobra.Command{
		Use:   "doctor [host:port]",
		Short: "Find out why a client cannot connect to a Kafka cluster",
		Long: `Find out why a client cannot connect to a Kafka cluster.

The command follows the steps of a client, using the client's properties file: it connects to a
broker, authenticates, requests metadata, and connects to each advertised listener. Then it reports
what is wrong and which config to change. It works with any Kafka cluster and changes nothing. Run
it where the client runs. With Describe on a Weir cluster, it also reports damaged replicas, and
brokers that share a ZooKeeper but not a cluster. The exit code is 0 if there is no problem, and
1 otherwise.

Finally, it prints findings: lost or set-aside data, automatic recoveries, and client mistakes,
such as a consumer that skips records. They never affect the exit code.`,
		Example: `  weir doctor
  weir doctor kafka.example.com:9093 --command-config client.properties --topic orders`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			from := f.sourceFor(p)
			if len(args) > 0 {
				from.Server = args[0]
			}
			ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return doctorrun.Run(ctx, doctorrun.Options{From: from, Topic: topic, Release: release, Timeout: time.Duration(limit), JSON: asJSON}, p.out)
		},
	}
	f.add(c.Flags(), defaultServer,
		"`host:port` of the client's bootstrap server, or a comma-separated list; the same as the argument")
	c.Flags().StringVar(&topic, "topic", "", "check only this `topic`")
	c.Flags().StringVar(&release, "client-release", "",
		"check that the broker serves clients of this Kafka `release`, for example 2.0")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	c.Flags().Var(&limit, "timeout", "fail a step after this `duration`")
	return c
}
