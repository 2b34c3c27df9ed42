package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/commands"
)

func usersCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	names := func(s *commands.Session, ctx context.Context, prefix string) []string {
		return s.UserNames(ctx, prefix)
	}
	c := &cobra.Command{
		Use:   "users [user]",
		Short: "List, add and delete users, and set their passwords",
		Long: `List the users that have SCRAM-SHA-256 or SCRAM-SHA-512 credentials for SASL authentication. With a
user name, the command shows that user's ACLs.`,
		Example: `  weir users
  weir users add alice
  weir users add alice --password-file alice.txt
  weir users delete alice`,
		Args:              nameOrCommand,
		ValidArgsFunction: f.complete(1, names),
		RunE: f.session(func(ctx context.Context, s *commands.Session, args []string) error {
			return s.ShowUsers(ctx, args)
		}),
	}
	f.add(c)
	deleted := &cobra.Command{
		Use: "delete user...", Short: "Delete users' credentials, so that they can no longer authenticate",
		Long: `Delete users' SCRAM credentials, so that they can no longer authenticate. Their ACLs remain until
you run weir acls delete.`,
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: f.complete(0, names),
		RunE: f.session(func(ctx context.Context, s *commands.Session, args []string) error {
			return s.DeleteUsers(ctx, args)
		}),
	}
	deleted.Flags().BoolVar(&f.DryRun, "dry-run", false, "show which users would be deleted, and delete nothing")
	add := passwordCommand(f, false, &cobra.Command{Use: "add user", Short: "Add a user",
		ValidArgsFunction: cobra.NoFileCompletions})
	replace := passwordCommand(f, true, &cobra.Command{Use: "set-password user",
		Short: "Change a user's password", ValidArgsFunction: f.complete(1, names)})
	c.AddCommand(add, withDryRun(f, replace), deleted)
	return c
}

// passwordCommand completes a command that sets a password.
func passwordCommand(f *shortFlags, replace bool, c *cobra.Command) *cobra.Command {
	var from commands.Secret
	c.Long = c.Short + `.

The command prompts for the password. In a script, pass it on standard input or with
--password-file.`
	c.Args = cobra.ExactArgs(1)
	c.RunE = f.session(func(ctx context.Context, s *commands.Session, args []string) error {
		return s.SetPassword(ctx, args[0], replace, from)
	})
	c.Flags().StringVar(&from.File, "password-file", "", "read the password from this `file`")
	c.Flags().StringVar(&from.Text, "password", "", "the `password`; other users of this machine can see it in the "+
		"process list")
	c.MarkFlagsMutuallyExclusive("password", "password-file")
	return c
}

func aclsCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var about commands.Resources
	c := &cobra.Command{
		Use:   "acls [user]",
		Short: "List and change ACLs",
		Long: `List the access control lists (ACLs) of a cluster, or those of a user. With --topic, --group,
--transactional-id or --cluster, list all ACLs that apply to that resource.`,
		Example: `  weir acls
  weir acls alice
  weir acls --topic orders
  weir acls allow alice read --topic orders --group billing
  weir acls delete alice`,
		Args:              nameOrCommand,
		ValidArgsFunction: f.complete(1, principals),
		RunE: f.session(func(ctx context.Context, s *commands.Session, args []string) error {
			return s.ShowACLs(ctx, args, about)
		}),
	}
	f.add(c)
	flags := c.PersistentFlags()
	flags.StringSliceVar(&about.Topics, "topic", nil, "a `topic`, or a comma-separated list; * matches all")
	// Other names can have commas.
	flags.StringArrayVar(&about.Groups, "group", nil, "a `group`; * matches all")
	flags.StringArrayVar(&about.TransactionalIDs, "transactional-id", nil, "the `id` of a transactional producer; "+
		"* matches all")
	flags.BoolVar(&about.Cluster, "cluster", false, "the cluster itself")
	flags.BoolVar(&about.Prefixed, "prefixed", false, "treat each name as a prefix")
	_ = c.RegisterFlagCompletionFunc("topic", f.complete(0, (*commands.Session).TopicNames))
	_ = c.RegisterFlagCompletionFunc("group", f.complete(0, (*commands.Session).GroupNames))
	_ = c.RegisterFlagCompletionFunc("transactional-id", cobra.NoFileCompletions)
	c.AddCommand(
		addACLsCommand(f, &about, &cobra.Command{Use: "allow user operation...", Aliases: []string{"add"},
			Short: "Allow a user to perform operations"}),
		addACLsCommand(f, &about, &cobra.Command{Use: "deny user operation...",
			Short: "Deny operations to a user, even if other ACLs allow them"}),
		deleteACLsCommand(f, &about))
	return c
}

func principals(s *commands.Session, ctx context.Context, prefix string) []string {
	return s.Principals(ctx, prefix)
}

// completeOperations completes a user and operations.
func (f *shortFlags) completeOperations(
	c *cobra.Command, args []string, prefix string,
) ([]string, cobra.ShellCompDirective) {
	if len(args) == 0 {
		return f.complete(1, principals)(c, args, prefix)
	}
	var found []string
	for _, name := range commands.Operations() {
		if name = strings.ToLower(name); strings.HasPrefix(name, prefix) && !slices.Contains(args, name) {
			found = append(found, name)
		}
	}
	return found, cobra.ShellCompDirectiveNoFileComp
}

// addACLsCommand completes the command allow or deny.
func addACLsCommand(f *shortFlags, about *commands.Resources, c *cobra.Command) *cobra.Command {
	p := commands.Permission{Deny: strings.HasPrefix(c.Use, "deny")}
	c.Long = c.Short + `.

Read and write imply describe. A consumer needs read on its topics and its group, and a producer
needs write on its topics.`
	c.Example = `  weir acls allow alice read --topic orders --group billing
  weir acls allow bob read write --topic bob- --prefixed
  weir acls deny '*' delete --topic orders`
	c.Args = cobra.MinimumNArgs(2)
	c.PreRunE = rejectEmpty
	c.ValidArgsFunction = f.completeOperations
	c.RunE = f.session(func(ctx context.Context, s *commands.Session, args []string) error {
		p.User = args[0]
		p.Operations = args[1:]
		p.Resources = *about
		return s.AddACLs(ctx, p)
	})
	c.Flags().StringVar(&p.Host, "host", "*", "only for clients with this IP `address`")
	_ = c.RegisterFlagCompletionFunc("host", cobra.NoFileCompletions)
	return c
}

func deleteACLsCommand(f *shortFlags, about *commands.Resources) *cobra.Command {
	var p commands.Permission
	c := &cobra.Command{
		Use: "delete user [operation...]", Short: "Delete ACLs of a user", Aliases: []string{"remove"},
		Long: `Delete a user's ACLs, including deny ACLs. Specify operations or resources to delete only the
matching ones.`,
		Example: `  weir acls delete alice --dry-run
  weir acls delete alice write --topic orders`,
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: f.completeOperations,
		RunE: f.session(func(ctx context.Context, s *commands.Session, args []string) error {
			p.User = args[0]
			p.Operations = args[1:]
			p.Resources = *about
			return s.DeleteACLs(ctx, p)
		}),
	}
	c.Flags().BoolVar(&f.DryRun, "dry-run", false, "show which ACLs would be deleted, and delete nothing")
	c.Flags().StringVar(&p.Host, "host", "", "only ACLs for clients with this IP `address`")
	_ = c.RegisterFlagCompletionFunc("host", cobra.NoFileCompletions)
	return c
}

func brokersCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	c := &cobra.Command{
		Use:   "brokers [id]",
		Short: "List brokers, and show what they store",
		Long: `List the brokers of a cluster: their addresses, the Kafka release whose protocol they implement,
what they lead and store, and which of them are offline. With an id, the command shows that broker's
log directories.`,
		Example: `  weir brokers
  weir brokers 3
  weir brokers remove 3`,
		Args: nameOrCommand,
		ValidArgsFunction: f.complete(1, func(s *commands.Session, ctx context.Context, prefix string) []string {
			return s.BrokerIDs(ctx, prefix)
		}),
		RunE: f.session(func(ctx context.Context, s *commands.Session, args []string) error {
			return s.ShowBrokers(ctx, args)
		}),
	}
	f.add(c)
	c.AddCommand(removeBrokerCommand(f))
	return c
}
