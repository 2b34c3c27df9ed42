package main

import (
	"fmt"
	"os"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/certificate"
)

func certificateCommand(p process) *cobra.Command {
	var dir string
	var users []string
	c := &cobra.Command{
		Use:   "certificate [HOST]...",
		Short: "Generate TLS certificates for tests, and configs that use them",
		Long: `Generate a keystore for a broker that clients reach at HOST, and properties files for the broker and
its clients. HOST defaults to localhost, and that broker listens only on loopback.

All files are written to one directory, together with the certificate authority (CA) that signs the
certificates. Run the command again for each further broker or user: it reuses the CA. Anyone who
can read ca.key can issue certificates, so do not use it in production.`,
		Example: `  weir certificate
  weir broker certs/localhost.properties
  weir topics -b localhost:9093 --command-config certs/client.properties

  weir certificate kafka-1.example.com 10.0.0.7    a broker with a name and an address
  weir certificate --user alice                    a client that authenticates with a certificate`,
		RunE: func(_ *cobra.Command, hosts []string) error {
			if len(hosts) == 0 && len(users) == 0 {
				hosts = localHosts()
			}
			files, err := certificate.Write(dir, hosts, users)
			table := tabwriter.NewWriter(p.out, 0, 0, 2, ' ', 0)
			for _, f := range files {
				fmt.Fprintf(table, "%s\t%s\n", f.Path, f.Content)
			}
			if err != nil {
				return err
			}
			return table.Flush()
		},
	}
	c.Flags().StringVar(&dir, "dir", "certs", "the output `directory`")
	c.Flags().StringSliceVar(&users, "user", nil, "generate a client certificate for this `user`")
	return c
}

// localHosts returns the names under which clients reach a broker on this machine.
func localHosts() []string {
	hosts := []string{"localhost", "127.0.0.1", "::1"}
	if name, err := os.Hostname(); err == nil && !slices.Contains(hosts, name) {
		hosts = append(hosts, name)
	}
	return hosts
}
