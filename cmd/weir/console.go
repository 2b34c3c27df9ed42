package main

import (
	"context"
	"fmt"
	"log/slog"

	"weir/cmd/weir/internal/services"

	"github.com/spf13/cobra"

	"weir/client"
	"weir/internal/net/httpmemory"
	"weir/security/web"
	"weir/services/console"
)

func consoleCommand(p process) *cobra.Command {
	var f clusterFlags
	var listen, registry, clusters, file string
	var hosts []string
	var readOnly, sharesCredentials bool
	c := &cobra.Command{
		Use:   "console",
		Short: "Serve the web console for a cluster",
		Long: `Serve a web console for any Kafka cluster, with its topics, records and consumer groups. Open the
address that the command prints.

A Weir broker serves the same console itself. If the cluster requires authentication, the console
asks you to log in, unless --command-config has credentials. Beyond loopback, those need
--share-credentials.

The file of --config takes a broker's configs console.url, console.oidc.*, console.schema.*,
http.ssl.* and http.trusted.proxies.

With --clusters, the console shows several clusters. The file's keys are the names of the flags:

  clusters:
    - name: production
      bootstrap-server: kafka-1:9092,kafka-2:9092
      command-config: production.properties
      schema-registry: http://registry:8081
      read-only: true
    - name: staging
      bootstrap-server: staging:9092`,
		Example: `  weir console --bootstrap-server kafka:9092
  weir console --bootstrap-server kafka:9093 --command-config client.properties
  weir console --bootstrap-server kafka:9092 --schema-registry http://registry:8081
  weir console --clusters clusters.yaml`,
		Args: cobra.NoArgs,
	}
	flags := c.Flags()
	f.add(flags, defaultServer, usualServer)
	flags.StringVar(&listen, "listen", "127.0.0.1:8093", "serve the console at `host:port`, or at https://host:port")
	flags.StringVar(&file, "config", "", "properties `file` for HTTPS, a reverse proxy, OpenID Connect and schema files")
	flags.StringSliceVar(&hosts, "hosts", nil, "`names` that browsers may use for this machine, in addition to its "+
		"host name")
	flags.StringVar(&registry, "schema-registry", "", "decode records with the schema registry at this `URL`")
	flags.StringVar(&clusters, "clusters", "", "show the clusters listed in this YAML `file`")
	flags.BoolVar(&readOnly, "read-only", false, "reject all changes")
	addShareFlag(c, &sharesCredentials)
	c.RunE = func(c *cobra.Command, _ []string) error {
		obeyMemoryLimit()
		httpmemory.SetStandalone()
		var all []console.Config
		var err error
		if clusters != "" {
			for _, flag := range []string{"bootstrap-server", "command-config", "schema-registry"} {
				if c.Flags().Changed(flag) {
					return fmt.Errorf("--%s applies to a single cluster: set %s in %s", flag, flag, clusters)
				}
			}
			all, err = services.ReadClusters(clusters, readOnly, p.err)
		} else {
			var settings client.Properties
			settings, err = f.sourceFor(p).Load()
			if registry != "" && err == nil {
				settings["schema.registry.url"] = registry
			}
			all = []console.Config{{Client: settings, ReadOnly: readOnly}}
		}
		if err != nil {
			return err
		}
		server := web.Config{AnyPort: !c.Flags().Changed("listen"), Hosts: hosts, HostsAre: "the --hosts flag",
			Name: "the console", Log: slog.New(slog.NewTextHandler(p.err, nil))}
		if err := services.ConfigureConsole(file, listen, sharesCredentials, all, &server); err != nil {
			return err
		}
		return interruptible(func(ctx context.Context) error { return services.RunConsole(ctx, p.out, all, server) })
	}
	return c
}

func addShareFlag(c *cobra.Command, shares *bool) {
	c.Flags().BoolVar(shares, "share-credentials", false,
		"let anonymous callers on other machines act with the credentials of --command-config")
}
