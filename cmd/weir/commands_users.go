package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/cmd/weir/commands"
)

func usersCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	names := func(s *commands.Session, ctx context.Context, prefix string) []string {
		return s.UserNames(ctx, prefix)
	}
	c := &cobra.Command{
		Use:   "users [user]",
		Short: "List, add and delete users, and set their passwords",
		Long: `List the users whose passwords the brokers keep, for logins with SCRAM-SHA-256 and SCRAM-SHA-512.
With the name of a user, the command shows what the user may do.`,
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
		Use: "delete user...", Short: "Delete the passwords of users, so that they can no longer log in",
		Long: `Delete the passwords of users, so that they can no longer log in. Their ACLs stay until weir acls
delete deletes them.`,
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: f.complete(0, names),
		RunE: f.session(func(ctx context.Context, s *commands.Session, args []string) error {
			return s.DeleteUsers(ctx, args)
		}),
	}
	deleted.Flags().BoolVar(&f.DryRun, "dry-run", false, "say which users would go, and delete nothing")
	add := passwordCommand(f, false, &cobra.Command{Use: "add user", Short: "Add a user",
		ValidArgsFunction: cobra.NoFileCompletions})
	replace := passwordCommand(f, true, &cobra.Command{Use: "set-password user",
		Short: "Replace the password of a user", ValidArgsFunction: f.complete(1, names)})
	c.AddCommand(add, withDryRun(f, replace), deleted)
	return c
}

// passwordCommand completes a command that sets a password.
func passwordCommand(f *shortFlags, replace bool, c *cobra.Command) *cobra.Command {
	var from commands.Secret
	c.Long = c.Short + `.

The command asks for the password. In a script, write the password to the standard input, or name a
file.`
	c.Args = cobra.ExactArgs(1)
	c.RunE = f.session(func(ctx context.Context, s *commands.Session, args []string) error {
		return s.SetPassword(ctx, args[0], replace, from)
	})
	c.Flags().StringVar(&from.File, "password-file", "", "read the password from this `file`")
	c.Flags().StringVar(&from.Text, "password", "", "the `password`. The list of processes shows it to other users of "+
		"this machine")
	c.MarkFlagsMutuallyExclusive("password", "password-file")
	return c
}

func aclsCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	var about commands.Resources
	c := &cobra.Command{
		Use:   "acls [user]",
		Short: "List permissions, and change them",
		Long: `List the access control entries (ACLs) of a cluster, or those of a user. With --topic, --group,
--transactional-id or --cluster, the list has all entries that decide about this resource.`,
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
	flags.StringSliceVar(&about.Topics, "topic", nil, "a `topic`, or several separated by commas; * stands for all")
	// Other names can have commas.
	flags.StringArrayVar(&about.Groups, "group", nil, "a `group`; * stands for all")
	flags.StringArrayVar(&about.TransactionalIDs, "transactional-id", nil, "the `id` of a transactional producer; * "+
		"stands for all")
	flags.BoolVar(&about.Cluster, "cluster", false, "the cluster itself")
	flags.BoolVar(&about.Prefixed, "prefixed", false, "each name stands for all names that begin with it")
	_ = c.RegisterFlagCompletionFunc("topic", f.complete(0, (*commands.Session).TopicNames))
	_ = c.RegisterFlagCompletionFunc("group", f.complete(0, (*commands.Session).GroupNames))
	_ = c.RegisterFlagCompletionFunc("transactional-id", cobra.NoFileCompletions)
	c.AddCommand(
		addACLsCommand(f, &about, &cobra.Command{Use: "allow user operation...", Aliases: []string{"add"},
			Short: "Allow operations to a user"}),
		addACLsCommand(f, &about, &cobra.Command{Use: "deny user operation...",
			Short: "Deny operations to a user, whatever other ACLs allow"}),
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

A user that may read or write may also describe. A consumer needs read for its topics and for its
group, and a producer needs write for its topics.`
	c.Example = `  weir acls allow alice read --topic orders --group billing
  weir acls allow bob read write --topic bob- --prefixed
  weir acls deny '*' delete --topic orders`
	c.Args = cobra.MinimumNArgs(2)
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
		Long: `Delete the ACLs of a user, also those that deny something. Operations and resources limit which of
them go.`,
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
	c.Flags().BoolVar(&f.DryRun, "dry-run", false, "say which ACLs would go, and delete nothing")
	c.Flags().StringVar(&p.Host, "host", "", "only ACLs for clients with this IP `address`")
	_ = c.RegisterFlagCompletionFunc("host", cobra.NoFileCompletions)
	return c
}

func brokersCommand(p process) *cobra.Command {
	f := &shortFlags{process: p}
	c := &cobra.Command{
		Use:   "brokers [id]",
		Short: "List brokers, and show what they store",
		Long: `List the brokers of a cluster: where they are, the release of Kafka whose protocol they have, what
they lead and store, and which of them are down. With an id, the command shows the log directories
of a broker.`,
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
