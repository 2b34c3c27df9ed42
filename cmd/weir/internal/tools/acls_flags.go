package tools

import (
	"weir/cmd/weir/internal/tools/flags"
)

// aclFlags are the options of kafka-acls.
type aclFlags struct {
	*flags.Options
	server, controller, config                               *flags.Option
	topic, cluster, group, transactionalID, token, user      *flags.Option
	idempotent, pattern                                      *flags.Option
	add, remove, list                                        *flags.Option
	operation, allow, deny, principal, allowHosts, denyHosts *flags.Option
	producer, consumer, force                                *flags.Option
}

func newACLFlags() *aclFlags {
	o := flags.NewOptions(false)
	f := &aclFlags{Options: o}
	f.server = o.Value("bootstrap-server", "server to connect to", "The brokers to connect to first.")
	f.controller = o.Value("bootstrap-controller", "controller to connect to", "The controllers to connect to first.")
	f.config = o.Value("command-config", "command-config", "A properties file for the admin client.").Optional()
	f.topic = o.Value("topic", "topic", "The topic that the ACLs are for. '*' means all topics.")
	f.cluster = o.Flag("cluster", "The ACLs are for the cluster.")
	f.group = o.Value("group", "group", "The group that the ACLs are for. '*' means all groups.")
	f.transactionalID = o.Value("transactional-id", "transactional-id",
		"The transactional id that the ACLs are for. '*' means all of them.")
	f.idempotent = o.Flag("idempotent", "With --producer, allow idempotent writes. A producer with a transactional "+
		"id needs no such ACL.")
	f.token = o.Value("delegation-token", "delegation-token",
		"The delegation token that the ACLs are for. '*' means all tokens.")
	f.pattern = o.Value("resource-pattern-type", "",
		"Whether the names of the resources are whole names (literal) or prefixes (prefixed). With --list and "+
			"--remove, 'any' finds both, and 'match' finds all that apply to a name.").
		Among("ANY|MATCH|LITERAL|PREFIXED", "ANY", "MATCH", "LITERAL", "PREFIXED").Default("LITERAL")
	f.add = o.Flag("add", "Add ACLs.")
	f.remove = o.Flag("remove", "Remove ACLs.")
	f.list = o.Flag("list", "List the ACLs of the given resources, or all.")
	f.operation = o.Value("operation", "", "The operation that is allowed or denied: Read, Write, Create, Delete, "+
		"Alter, Describe, ClusterAction, "+
		"AlterConfigs, DescribeConfigs, IdempotentWrite, CreateTokens, DescribeTokens, TwoPhaseCommit or All.").
		Default("All")
	f.allow = o.Value("allow-principal", "allow-principal",
		"The principal that may do it, as type:name. User:'*' means all users.")
	f.deny = o.Value("deny-principal", "deny-principal",
		"The principal that must not do it. This is only needed for exceptions: "+
			"what no ACL allows is denied.")
	f.principal = o.Value("principal", "principal", "With --list, only show the ACLs of this principal.").Optional()
	f.allowHosts = o.Value("allow-host", "allow-host",
		"The address from which --allow-principal may do it. All by default.")
	f.denyHosts = o.Value("deny-host", "deny-host",
		"The address from which --deny-principal must not do it. All by default.")
	f.producer = o.Flag("producer", "The ACLs that a producer needs: WRITE, DESCRIBE and CREATE for a topic.")
	f.consumer = o.Flag("consumer", "The ACLs that a consumer needs: READ and DESCRIBE for a topic, and READ for "+
		"a group.")
	f.force = o.Flag("force", "Do not ask before ACLs are removed.")
	f.user = o.Value("user-principal", "user-principal",
		"The user that the ACLs are for, for CreateTokens and DescribeTokens.")
	return f
}

// check returns an error if options are missing or do not go together.
func (f *aclFlags) check() error {
	switch {
	case flags.Given(f.server, f.controller) == 2:
		return f.Misuse("Only one of --bootstrap-server or --bootstrap-controller must be specified")
	case flags.Given(f.server, f.controller) == 0:
		return f.Misuse("One of --bootstrap-server or --bootstrap-controller must be specified")
	case flags.Given(f.add, f.remove, f.list) != 1:
		return f.Misuse("Command must include exactly one action: --list, --add, --remove. ")
	}
	err := first(f.Exclude(f.list, f.producer, f.consumer, f.allowHosts, f.allow, f.denyHosts, f.deny),
		f.Exclude(f.producer, f.operation, f.deny, f.denyHosts),
		f.Exclude(f.consumer, f.operation, f.deny, f.denyHosts))
	switch {
	case err != nil:
		return err
	case f.principal.Given() && !f.list.Given():
		return f.Misuse("The --principal option is only available if --list is set")
	case f.producer.Given() && !f.topic.Given():
		return f.Misuse("With --producer you must specify a --topic")
	case f.idempotent.Given() && !f.producer.Given():
		return f.Misuse("The --idempotent option is only available if --producer is set")
	case f.consumer.Given() && (flags.Given(f.topic, f.group) < 2 || !f.producer.Given() &&
		flags.Given(f.cluster, f.transactionalID) > 0):
		return f.Misuse("With --consumer you must specify a --topic and a --group and no --cluster or " +
			"--transactional-id option should be specified.")
	}
	return nil
}
