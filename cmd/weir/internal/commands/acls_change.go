package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/text/quantity"
	"weir/security/acl"
)

// Resources are what ACLs are about.
type Resources struct {
	Topics, Groups, TransactionalIDs []string

	Cluster  bool
	Prefixed bool // each name stands for all names that begin with it
}

// list returns the resources with a pattern for names that are no prefix.
func (r Resources) list(pattern kmsg.ACLResourcePatternType) []client.ACLResource {
	if r.Prefixed {
		pattern = kmsg.ACLResourcePatternTypePrefixed
	}
	var all []client.ACLResource
	for _, some := range []struct {
		kind  kmsg.ACLResourceType
		names []string
	}{
		{kmsg.ACLResourceTypeTopic, r.Topics}, {kmsg.ACLResourceTypeGroup, r.Groups},
		{kmsg.ACLResourceTypeTransactionalId, r.TransactionalIDs},
	} {
		for _, name := range some.names {
			all = append(all, client.ACLResource{Type: some.kind, Name: &name, Pattern: pattern})
		}
	}
	if r.Cluster {
		name := acl.ClusterName
		all = append(all, client.ACLResource{Type: kmsg.ACLResourceTypeCluster, Name: &name,
			Pattern: kmsg.ACLResourcePatternTypeLiteral})
	}
	return all
}

// checkWildcards rejects a name that ends in *. A deletion accepts it, because such an ACL may exist.
func (r Resources) checkWildcards() error {
	for _, name := range slices.Concat(r.Topics, r.Groups, r.TransactionalIDs) {
		if start, ok := strings.CutSuffix(name, "*"); ok && start != "" {
			return fmt.Errorf("%q: to match all names that start with %s, specify %s and "+
				"add --prefixed, which applies to every name in the command", name, start, start)
		}
	}
	return nil
}

// trimEach removes the spaces of a list such as "a, b". No topic's name has one.
func trimEach(topics []string) (trimmed []string) {
	for _, name := range topics {
		trimmed = append(trimmed, strings.TrimSpace(name))
	}
	return trimmed
}

// Permission is what a user may do, or may not do.
type Permission struct {
	User       string
	Operations []string // in any form of client.ParseOperation, or in small letters
	Resources
	Host string
	Deny bool
}

// Operations returns the names of all operations that a user can get for a topic, a group, a
// transactional producer or the cluster.
func Operations() (names []string) {
	for _, kind := range []kmsg.ACLResourceType{kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup,
		kmsg.ACLResourceTypeTransactionalId, kmsg.ACLResourceTypeCluster} {
		names = append(names, client.ACLOperations(kind)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// operations returns the operations in a list of words.
func (p *Permission) operations() ([]kmsg.ACLOperation, error) {
	var all []kmsg.ACLOperation
	for _, word := range strings.Split(strings.Join(p.Operations, ","), ",") {
		if word == "" { // there are none
			continue
		}
		o := client.ParseOperation(strings.ToUpper(strings.ReplaceAll(word, "-", "_")))
		if o == 0 {
			o = client.ParseOperation(word)
		}
		if o == 0 || o == kmsg.ACLOperationAny {
			return nil, fmt.Errorf("unknown operation %s: topics support %s", word,
				strings.Join(client.ACLOperations(kmsg.ACLResourceTypeTopic), ", "))
		}
		all = append(all, o)
	}
	if len(all) == 0 && len(p.Operations) > 0 {
		return nil, errors.New("the list of operations is empty: specify one, such as read")
	}
	return all, nil
}

// AddACLs allows or denies operations to a user. An operation that a resource does not have is left
// out there, if another resource has it: groups have no WRITE.
func (s *Session) AddACLs(ctx context.Context, p Permission) error {
	operations, err := p.operations()
	if err != nil {
		return err
	}
	if p.Topics = trimEach(p.Topics); slices.Contains(p.Topics, "") {
		return errors.New("--topic has an empty name, so nothing was changed")
	}
	if err := p.checkWildcards(); err != nil {
		return err
	}
	resources := p.list(kmsg.ACLResourcePatternTypeLiteral)
	if len(resources) == 0 {
		return errors.New("specify a resource: add --topic, --group, --transactional-id or --cluster")
	}
	for _, operation := range operations {
		if !slices.ContainsFunc(resources, func(r client.ACLResource) bool { return applies(operation, r) }) {
			return fmt.Errorf("%s does not apply to a resource of type %s, which supports %s",
				client.OperationName(operation), resources[0].Type,
				strings.Join(client.ACLOperations(resources[0].Type), ", "))
		}
	}
	for _, r := range resources {
		for _, entry := range p.entries(operations, r) {
			if err := (client.ACL{Resource: r, Entry: entry}).CheckUseful(); err != nil {
				return fmt.Errorf("nothing was changed, because %w", err)
			}
		}
	}
	added := []aclRow{}
	for _, r := range resources {
		entries := p.entries(operations, r)
		if len(entries) == 0 {
			continue
		}
		if err := s.CreateACLs(ctx, r, entries); err != nil {
			return fmt.Errorf("cannot add the ACLs for %s %s, after %s added: %w", r.Type, *r.Name,
				quantity.Of(len(added), "ACL"), s.explainRefusal(err, "Alter"))
		}
		for _, entry := range entries {
			added = append(added, newACLRow(r, entry))
		}
	}
	t := aclTable(fmt.Sprintf("%s: %s added", s.Server, quantity.Of(len(added), "ACL")), added)
	t.values = map[string]any{"added": added}
	return s.print(t)
}

// entries returns what to add to a resource.
func (p *Permission) entries(operations []kmsg.ACLOperation, r client.ACLResource) (all []client.ACLEntry) {
	permission := kmsg.ACLPermissionTypeAllow
	if p.Deny {
		permission = kmsg.ACLPermissionTypeDeny
	}
	for _, o := range operations {
		if applies(o, r) {
			all = append(all, client.ACLEntry{Principal: principal(p.User), Host: p.Host, Operation: o,
				Permission: permission})
		}
	}
	return all
}

// applies reports whether a resource has an operation.
func applies(o kmsg.ACLOperation, r client.ACLResource) bool {
	return slices.Contains(client.ACLOperations(r.Type), client.OperationName(o))
}

// DeleteACLs deletes the ACLs of a user. Operations, resources and a host limit them. With DryRun,
// it only prints them.
func (s *Session) DeleteACLs(ctx context.Context, p Permission) error {
	if p.Prefixed && len(p.Topics)+len(p.Groups)+len(p.TransactionalIDs) == 0 {
		return fmt.Errorf("--prefixed needs a name, so nothing was changed: add --topic, --group or "+
			"--transactional-id; %s deletes all ACLs of the user, including deny ACLs",
			s.commandLine("acls", "delete", p.User))
	}
	operations, err := p.operations()
	if err != nil {
		return err
	}
	if len(p.Topics) > 1 { // a single name is exact, so that an ACL for " b" can be deleted
		p.Topics = distinct(append(slices.DeleteFunc(trimEach(p.Topics), func(name string) bool { return name == "" }), p.Topics...))
	}
	resources := p.list(kmsg.ACLResourcePatternTypeLiteral)
	if len(resources) == 0 {
		resources = []client.ACLResource{{Type: anyType, Pattern: anyPattern}}
	}
	if s.DryRun {
		if err := s.checkAlterCluster(ctx); err != nil {
			return err
		}
	}
	gone := []aclRow{}
	for _, r := range resources {
		found, err := s.DescribeACLs(ctx, r)
		if err != nil {
			return s.explainRefusal(err, "Describe")
		}
		for _, a := range found {
			if a.Entry.Principal != principal(p.User) || p.Host != "" && a.Entry.Host != p.Host ||
				len(operations) > 0 && !slices.Contains(operations, a.Entry.Operation) {
				continue
			}
			if !s.DryRun {
				if err := s.Client.DeleteACLs(ctx, a.Resource, []client.ACLEntry{a.Entry}); err != nil {
					return fmt.Errorf("%s were deleted before a failure: %w", quantity.Of(len(gone), "ACL"),
						s.explainRefusal(err, "Alter"))
				}
			}
			gone = append(gone, newACLRow(a.Resource, a.Entry))
		}
	}
	if len(gone) == 0 {
		return fmt.Errorf("%s has no such ACL at %s: %s lists them", principal(p.User), s.Server, s.commandLine("acls", p.User))
	}
	sortACLs(gone)
	t := aclTable(fmt.Sprintf("%s: %s %s", s.Server, quantity.Of(len(gone), "ACL"), s.did("deleted")), gone)
	t.values = s.markDryRun(map[string]any{"deleted": gone})
	return s.print(t)
}
