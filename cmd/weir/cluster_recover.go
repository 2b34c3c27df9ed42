package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"weir/broker"
)

func recoverCommand(p process) *cobra.Command {
	var flags settingFlags
	var yes bool
	c := &cobra.Command{
		Use:   "recover",
		Short: "Rebuild the metadata quorum after most voters are permanently lost",
		Long: `Rebuild the metadata quorum from the surviving nodes. Recent metadata and records can be lost, so
use it only if most voters will never return.

1. Wipe the lost nodes, or make sure that they never start again. Old voters that reach only each
   other would continue as a second cluster, and nothing can detect that.
2. Start all surviving nodes but one, which must have the controller role.
3. Run this command on that one, with its configuration and as its user. The command connects to the
   others with the node's credentials, shows what can be lost, and asks for confirmation.
4. Start the node. The others follow it automatically.

The command fails while a controller or a majority of the voters responds. If it is interrupted, run
it again.`,
		Example: `  weir cluster recover --config server.properties
  weir cluster recover --config server.properties --yes`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return runRecover(p, flags, yes) },
	}
	flags.add(c)
	c.Flags().BoolVar(&yes, "yes", false, "recover without asking for confirmation")
	return c
}

func runRecover(p process, flags settingFlags, yes bool) error {
	static, warnings, err := flags.resolve(p.environ)
	log := brokerLog(p.err, static)
	warn(log, warnings)
	if err != nil {
		return err
	}
	cfg := broker.Config{Settings: static, Logger: log, LoginFile: loginFile(p.environ)}
	err = cfg.Recover(context.Background(), func(r broker.Recovery) error {
		printRecovery(p.out, r)
		question := "Do you accept these losses?"
		if len(r.Lost) > 0 {
			question = "Are the lost nodes wiped, and do you accept these losses?"
		}
		if !yes && !askUser(p, question) {
			return errors.New("nothing was changed: to skip the confirmation, add --yes")
		}
		return nil
	})
	if err != nil {
		return err
	}
	fmt.Fprintln(p.out, "The quorum is rebuilt. Start this node, and then replace any lost nodes with empty ones.\n"+
		"Do not run this command on the other survivors.")
	return nil
}

func printRecovery(out io.Writer, r broker.Recovery) {
	fmt.Fprintf(out, `Cluster %s
Surviving nodes: %s. Node %d has the most complete metadata (%d entries). Node %d becomes the voter.
`, r.ClusterID, ids(r.Survivors), r.Source, r.Entries, r.NodeID)
	if len(r.Lost) > 0 {
		fmt.Fprintf(out, `Lost nodes: %s. They are unregistered and cannot return with their data. If one of them has
survived, start it and run the command again.
`, ids(r.Lost))
	}
	fmt.Fprint(out, `
What can be lost:
  - Metadata changes that no survivor has received: topics, configs, users and ACLs can have an older
    state, and deleted ones can return.
  - Records, committed offsets and transaction outcomes that only the lost nodes had. Each partition
    continues with its longest surviving replica.
`)
	printPartitions(out, "Partitions whose surviving replicas were all out of sync", r.AtRisk)
	printPartitions(out, "Partitions without a surviving replica, which stay offline", r.Offline)
	if len(r.Lost) > 0 {
		fmt.Fprint(out, "\nWipe the lost nodes first: old voters that reach only each other continue as a second cluster.\n")
	}
}

func printPartitions(out io.Writer, what string, names []string) {
	if len(names) > 0 {
		fmt.Fprintf(out, "  - %s (%d): %s\n", what, len(names), strings.Join(names, " "))
	}
}
