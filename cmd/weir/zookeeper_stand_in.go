package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/container"
	"weir/config"
	"weir/internal/net/zookeeper"
)

// zooKeeperStandInCommand is the image's zookeeper-server-start. It occupies ZooKeeper's port, so that
// brokers can tell it from a ZooKeeper that is still starting.
func zooKeeperStandInCommand(p process) *cobra.Command {
	return &cobra.Command{
		Use: "zookeeper-stand-in [zookeeper.properties]", Short: "Tell brokers that there is no ZooKeeper to wait for",
		Hidden: true, FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true},
		RunE: func(c *cobra.Command, args []string) error {
			fmt.Fprintln(p.out, "ZooKeeper is not started: Weir keeps its metadata itself. Several brokers need a real "+
				"ZooKeeper to find each other: for them, keep the original image of this service.")
			l, err := net.Listen("tcp", standInAddress(p.environ, args))
			if err != nil { // must not fail a script that continues with the broker
				fmt.Fprintln(p.err, "Brokers may wait for ZooKeeper:", err)
				return nil
			}
			ctx, stop := signal.NotifyContext(c.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			context.AfterFunc(ctx, func() { l.Close() })
			if err := zookeeper.ServeStandIn(l); ctx.Err() == nil {
				return err
			}
			return nil
		},
	}
}

func standInAddress(environ, args []string) string {
	var file config.Source
	if len(args) > 0 { // the file may exist only in the original image, so errors mean the defaults
		text, _ := os.ReadFile(args[0])
		file, _ = config.FromProperties(args[0], text)
	}
	host := strings.TrimSpace(file.Values["clientPortAddress"])
	if host == "" && !container.IsContainer(environ) {
		host = "localhost"
	}
	port := strings.TrimSpace(file.Values["clientPort"])
	for _, variable := range environ {
		if value, ok := strings.CutPrefix(variable, "ZOOKEEPER_CLIENT_PORT="); ok {
			port = cmp.Or(port, value)
		}
	}
	return net.JoinHostPort(host, cmp.Or(port, zookeeper.DefaultPort))
}
