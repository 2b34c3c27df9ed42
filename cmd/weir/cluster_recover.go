package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"weir/broker"
	"weir/security/jaas"
)

type recoverFlags struct {
	settings     settingFlags
	options      broker.RecoveryOptions
	yes, standby bool
}

func recoverCommand(p process) *cobra.Command { return recoverCommandWith(p, new(recoverFlags)) }

// recoverInstead runs a recovery with the configs of a broker's command line.
func recoverInstead(p process, settings settingFlags, args []string) error {
	var f recoverFlags
	c := recoverCommandWith(p, &f)
	f.settings = settings
	c.SilenceErrors, c.SilenceUsage = true, true
	c.SetArgs(args)
	return c.Execute()
}

func recoverCommandWith(p process, f *recoverFlags) *cobra.Command {
	var prefer int32
	c := &cobra.Command{
		Use:   "recover",
		Short: "Continue after a restore, a lost quorum or damaged metadata",
		Long: `Continue with the newest metadata and the most complete copy of each partition that the nodes
have. Run the command on a stopped node with the controller role, with its configuration and as its
user. It shows what will be lost, and asks for confirmation. If it is interrupted, run it again.

After a restore, or when a node asks for it:

1. Stop all clients, and then all nodes.
2. Run the command with --standby on all nodes but one, and with --restore on that one.
3. When the commands have exited, start all nodes, and then the clients.

To rehearse beside the live cluster, add --new-cluster to every command, and --nodes to the last.

After most voters are permanently lost:

1. Stop all clients. Wipe the lost nodes, or make sure that they never start again. Old voters that
   reach only each other would continue as a second cluster, and nothing can detect that.
2. Start all surviving nodes but one, and run the command on that one.
3. Start the node. The others follow it automatically. Then start the clients.`,
		Example: `  weir cluster recover --config server.properties --standby
  weir cluster recover --config server.properties --restore
  weir cluster recover --config server.properties --yes`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if c.Flags().Changed("prefer") {
				f.options.Prefer = &prefer
			}
			if c.Flags().Changed("adopt") && len(f.options.Adopt) == 0 {
				return errors.New("--adopt is empty: specify a topic")
			}
			return runRecover(p, *f)
		},
	}
	f.settings.add(c)
	set := c.Flags()
	set.BoolVar(&f.yes, "yes", false, "recover without asking for confirmation")
	set.BoolVar(&f.options.Restore, "restore", false, "recover even if most voters are intact, and require all nodes")
	set.BoolVar(&f.standby, "standby", false, "take part in the recovery that another node runs")
	set.BoolVar(&f.options.NewCluster, "new-cluster", false, "restore copies as a separate cluster with a new id")
	set.BoolVar(&f.options.SameAddresses, "same-addresses", false, "let a new cluster on an isolated network keep its original's addresses")
	set.StringSliceVar(&f.options.Nodes, "nodes", nil, "`addresses` of nodes that have moved or that this one does not know, as --standby prints them")
	set.Int32SliceVar(&f.options.Without, "without", nil, "`ids` of lost nodes to exclude from a restore")
	set.Int32Var(&prefer, "prefer", 0, "`id` of the node whose history continues, if there are several")
	set.StringSliceVar(&f.options.Adopt, "adopt", nil, "create topics from the stray logs of these `topics`")
	for _, name := range []string{"restore", "without", "prefer", "adopt"} {
		c.MarkFlagsMutuallyExclusive("standby", name)
	}
	return c
}

func runRecover(p process, f recoverFlags) error {
	static, warnings, err := f.settings.resolve(p.environ)
	log := brokerLog(p.err, static)
	warn(log, warnings)
	if err != nil {
		return err
	}
	cfg := broker.Config{Settings: static, Logger: log, LoginFile: jaas.FileOfEnvironment(p.environ)}
	if f.standby {
		err := cfg.Standby(context.Background(), f.options, func(address string) {
			fmt.Fprintf(p.out, "Waiting at %s for the node that runs the command without --standby.\n", address)
		})
		if err == nil {
			fmt.Fprintln(p.out, "The cluster is recovered. Start this node.")
		}
		return err
	}
	var done broker.Recovery
	err = cfg.Recover(context.Background(), f.options, func(r broker.Recovery) error {
		done = r
		printRecovery(p.out, r)
		question := "Do you accept these losses?"
		if len(r.Lost) > 0 && r.NewClusterID == "" {
			question = "Are the lost nodes wiped, and do you accept these losses?"
		}
		if !f.yes && !askUser(p, question) {
			return errors.New("nothing was changed: to skip the confirmation, add --yes")
		}
		return nil
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(p.out, "The quorum is rebuilt. Start the stopped nodes (%s), and then replace any lost nodes with empty ones.\n"+
		"Do not repeat this command on the other nodes.\n"+
		"Stop all clients first, and start them afterwards: they remember offsets, sequence numbers and schema ids that are lost.\n"+
		"The brokers log each transaction that they abort because its outcome is lost (docs/operate/backup.md).\n", ids(done.Stopped))
	if done.NewClusterID != "" {
		fmt.Fprintf(p.out, "If the copies' configurations set cluster.id, first change it to %s.\n", done.NewClusterID)
	}
	return nil
}

func printRecovery(out io.Writer, r broker.Recovery) {
	fmt.Fprintf(out, `Cluster %s
Surviving nodes: %s. Node %d has the most complete metadata (%d entries). Node %d becomes the voter.
`, r.ClusterID, ids(r.Survivors), r.Source, r.Entries, r.NodeID)
	if r.NewClusterID != "" {
		fmt.Fprintf(out, "These nodes become the separate cluster %s, and can never rejoin the original.\n", r.NewClusterID)
	}
	if len(r.Lost) > 0 {
		fmt.Fprintf(out, `Lost nodes: %s. They are unregistered and cannot return with their data. If one of them has
survived, let it take part and run the command again.
`, ids(r.Lost))
	}
	if len(r.Histories) > 0 {
		fmt.Fprintf(out, "\nThe nodes have different histories:\n  - %s\n", strings.Join(r.Histories, "\n  - "))
	}
	fmt.Fprint(out, `
What can be lost:
  - Metadata changes that no survivor has: topics, configs, users and ACLs can have an older state,
    and deleted ones can return.
  - Records, committed offsets and transaction outcomes that no survivor has. Each partition
    continues with its most complete copy.
`)
	if len(r.Abandoned) > 0 {
		fmt.Fprintf(out, "  - The history of nodes %s, from where it differs.\n", ids(r.Abandoned))
	} else if r.LostEntries > 0 {
		fmt.Fprintf(out, "  - Metadata entries that are known to have existed: at least %d.\n", r.LostEntries)
	}
	for _, what := range r.Unreadable {
		fmt.Fprintf(out, "  - Unreadable on %s\n", what)
	}
	printPartitions(out, "Partitions whose surviving replicas were all out of sync", r.AtRisk)
	printPartitions(out, "Partitions without a surviving replica, which stay offline", r.Offline)
	printPartitions(out, "Partitions of which no survivor has records", r.Empty)
	printPartitions(out, "Logs of an abandoned history, which are kept as stray logs", r.SetAside)
	printPartitions(out, "Topics with logs that the metadata does not know, which are kept as stray logs unless you add --adopt", r.Unknown)
	if len(r.Moved)+len(r.Borrowed)+len(r.Adopted)+len(r.Retained) > 0 {
		fmt.Fprintln(out, "\nWhat is rescued:")
	}
	printPartitions(out, "Logs that replace a shorter replica", r.Moved)
	printPartitions(out, "Logs of an abandoned history that continue, because the chosen one has no records", r.Borrowed)
	printPartitions(out, "Retention limits that would delete records, and become -1 until you set them again", r.Retained)
	printPartitions(out, "New topics from stray logs, with one replica and unlimited retention", r.Adopted)
	if len(r.Lost) > 0 && r.NewClusterID == "" {
		fmt.Fprint(out, "\nWipe the lost nodes first: old voters that reach only each other continue as a second cluster.\n")
	}
}

func printPartitions(out io.Writer, what string, names []string) {
	if len(names) > 0 {
		fmt.Fprintf(out, "  - %s (%d): %s\n", what, len(names), strings.Join(names, " "))
	}
}
