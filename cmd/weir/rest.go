package main

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"weir/container"
	"weir/internal/httpmemory"
)

// restFlags are the flags of weir rest.
type restFlags struct {
	file       string
	sets       []string
	server     string
	clientFile string
	listen     string
	registry   string
	environ    []string
}

func restCommand(p process) *cobra.Command {
	f := restFlags{environ: p.environ}
	c := &cobra.Command{
		Use:   "rest [kafka-rest.properties]",
		Short: "Run a REST proxy for a cluster",
		Long: `Run a REST proxy for any Kafka cluster, with the API of Confluent REST Proxy: clients produce and
consume records over HTTP.

Configs have the same names as Confluent's, such as consumer.request.timeout.ms. They come from a
properties file, environment variables (KAFKA_REST_HOST_NAME sets host.name), --set and the other
flags, in increasing order of precedence.`,
		Example: `  weir rest --bootstrap-server kafka:9092
  weir rest -b kafka:9093 --command-config client.properties --listen 0.0.0.0:8082
  weir rest kafka-rest.properties`,
		Args: cobra.MaximumNArgs(1),
	}
	flags := c.Flags()
	flags.StringVar(&f.file, "config", "", "read the configuration from this properties `file`")
	flags.StringArrayVar(&f.sets, "set", nil, "set `key=value`; can be repeated")
	flags.StringVarP(&f.server, "bootstrap-server", "b", "localhost:9092",
		"`host:port` of any broker in the cluster, or a comma-separated list")
	flags.StringVar(&f.clientFile, "command-config", "",
		"read the Kafka clients' configuration from this properties `file`")
	flags.StringVar(&f.listen, "listen", "127.0.0.1:8082", "serve the API at `host:port`")
	flags.StringVar(&f.registry, "schema-registry", "http://localhost:8081",
		"use the schema registry at this `URL`")
	c.RunE = func(c *cobra.Command, args []string) error {
		obeyMemoryLimit()
		httpmemory.SetStandalone()
		if err := fileArgument(&f.file, args); err != nil {
			return err
		}
		log := slog.New(slog.NewTextHandler(p.err, nil))
		f.environ = p.environ
		setup, err := f.resolve(log, c.Flags().Changed)
		if err != nil {
			return err
		}
		return interruptible(func(ctx context.Context) error { return runREST(ctx, p, setup) })
	}
	return c
}

// runREST serves the API until ctx ends.
func runREST(ctx context.Context, p process, setup *restSetup) error {
	s, err := listenForREST(setup)
	if err != nil {
		return err
	}
	defer s.Close()
	s.start()
	for _, url := range s.http.URLs() {
		fmt.Fprintf(p.out, "REST proxy: %s is a client of %s\n", url, setup.cluster)
	}
	if container.IsContainer(p.environ) {
		container.AnnounceService(p.out)
	}
	<-ctx.Done()
	return nil
}
