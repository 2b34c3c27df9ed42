package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/trace"
)

func traceCommand(p process) *cobra.Command {
	var f clusterFlags
	var id, addresses string
	var sendsKey bool
	c := &cobra.Command{
		Use:   "trace",
		Short: "Show a client's requests live",
		Long: `Show a client's requests to a Weir broker and the broker's responses, until Ctrl-C. Records and
passwords are omitted.

An address without a scheme uses HTTPS if the port has TLS. Credentials that are configured for TLS
are sent to another host over plain HTTP only if --at has an http:// address.`,
		Example: `  weir trace --client-id billing
  weir trace --at 127.0.0.1:8092
  weir trace --bootstrap-server kafka:9092`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return interruptible(func(ctx context.Context) error {
				from := f.sourceFor(p)
				consoles, clusterID := strings.Split(addresses, ","), ""
				if f.isGiven("bootstrap-server") || !c.Flags().Changed("at") {
					found, foundID, err := trace.FindConsoles(ctx, from)
					if err != nil {
						return err
					}
					if clusterID = foundID; len(found) > 0 && !c.Flags().Changed("at") {
						consoles = found
					}
				} else if _, err := from.Load(); err != nil { // prints the file's warnings
					return err
				}
				options := trace.Options{Consoles: consoles, ClusterID: clusterID, ClientID: id, File: from.File, SendsKey: sendsKey}
				return trace.Run(ctx, options, p.out, p.err)
			})
		},
	}
	f.add(c.Flags(), "", "trace all brokers in the cluster of the broker at `host:port`, using port 8092 "+
		"of their hosts, or the consoles in --at")
	c.Flags().StringVar(&id, "client-id", "", "show only clients with this `client.id`")
	c.Flags().StringVar(&addresses, "at", "127.0.0.1:8092",
		"the `address` of the broker's console, which the broker prints when it is ready; or a comma-separated list")
	c.Flags().BoolVar(&sendsKey, "send-key", false,
		"upload the private key of --command-config to the console's login form, if TLS cannot present the certificate")
	return c
}
