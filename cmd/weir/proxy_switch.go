package main

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/proxyrun"
	"weir/proxy/file"
)

func proxySwitchCommand(p process) *cobra.Command {
	var config string
	var now bool
	c := &cobra.Command{
		Use:   "switch cluster...",
		Short: "Switch a running proxy's clients to their cluster's standby",
		Long: `Switch a running proxy's clients to their cluster's standby, or back. Clients pause for a few
seconds, and then resume at their offsets.

If the standby follows the cluster, the command first detaches it, as weir branch detach does. If
anything fails, clients stay on their current cluster.

Clusters of the proxy that have the same brokers must be switched together.`,
		Example: `  weir proxy switch orders
  weir proxy switch orders --now`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			directory, err := file.ReadStateDirectory(config)
			if err != nil {
				return err
			}
			return interruptible(func(ctx context.Context) error {
				report, err := proxyrun.RequestSwitch(ctx, directory, args, now)
				if err == nil {
					_, err = io.WriteString(p.out, report)
				}
				return err
			})
		},
	}
	c.Flags().StringVar(&config, "config", "proxy.yaml", "the configuration `file` of the proxy")
	c.Flags().BoolVar(&now, "now", false,
		"for a cluster that does not respond: do not wait for its last records, and print what is missing")
	return c
}
