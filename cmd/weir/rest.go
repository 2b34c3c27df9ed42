package main

import (
	"context"
	"log/slog"

	"weir/cmd/weir/internal/services"

	"github.com/spf13/cobra"

	"weir/internal/net/httpmemory"
)

func restCommand(p process) *cobra.Command {
	f := services.RESTOptions{Environ: p.environ}
	c := &cobra.Command{
		Use:   "rest [kafka-rest.properties]",
		Short: "Run a REST proxy for a cluster",
		Long: `Run a REST proxy for any Kafka cluster, with the API of Confluent REST Proxy: clients produce and
consume records over HTTP.

Configs have the same names as Confluent's, such as consumer.request.timeout.ms. They come from a
properties file, environment variables (KAFKA_REST_HOST_NAME sets host.name), --set and the other
flags, in increasing order of precedence.`,
		Example: `  weir rest --bootstrap-server kafka:9092
  weir rest -b kafka:9093 --command-config client.properties
  weir rest kafka-rest.properties`,
		Args: cobra.MaximumNArgs(1),
	}
	flags := c.Flags()
	flags.StringVar(&f.File, "config", "", "read the configuration from this properties `file`")
	flags.StringArrayVar(&f.Sets, "set", nil, "set `key=value`; can be repeated")
	flags.StringVarP(&f.Server, "bootstrap-server", "b", "localhost:9092",
		"`host:port` of any broker in the cluster, or a comma-separated list")
	flags.StringVar(&f.ClientFile, "command-config", "",
		"read the Kafka clients' configuration from this properties `file`")
	flags.StringVar(&f.Listen, "listen", "127.0.0.1:8082", "serve the API at `host:port`")
	flags.StringVar(&f.Registry, "schema-registry", "http://localhost:8081",
		"use the schema registry at this `URL`")
	addShareFlag(c, &f.SharesCredentials)
	c.RunE = func(c *cobra.Command, args []string) error {
		obeyMemoryLimit()
		httpmemory.SetStandalone()
		if err := fileArgument(&f.File, args); err != nil {
			return err
		}
		log := slog.New(slog.NewTextHandler(p.err, nil))
		f.Environ = p.environ
		setup, err := f.Resolve(log, c.Flags().Changed)
		if err != nil {
			return err
		}
		return interruptible(func(ctx context.Context) error { return services.RunREST(ctx, p.forService(), setup) })
	}
	return c
}
