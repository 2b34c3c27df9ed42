package acl

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"
)

// Operations returns the operations that apply to a kind of resource, in the order of kafka-acls.
func (r Resource) Operations() []Operation {
	switch r {
	case Topic:
		return []Operation{Read, Write, Create, Describe, Delete, Alter, DescribeConfigs, AlterConfigs, All}
	case Group:
		return []Operation{Read, Describe, Delete, DescribeConfigs, AlterConfigs, All}
	case Cluster:
		return []Operation{Create, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite, Alter, Describe, All}
	case TransactionalID:
		return []Operation{Describe, Write, TwoPhaseCommit, All}
	case DelegationToken:
		return []Operation{Describe, All}
	case User:
		return []Operation{CreateTokens, DescribeTokens, All}
	}
	return []Operation{All}
}

// CheckUseful is like Check, and also rejects a binding that Kafka stores although no request matches it, because a
// deny would then protect nothing. It is for Weir's own interfaces: Kafka's protocol and tools accept such a binding.
func (b *Binding) CheckUseful() error {
	for _, err := range []error{b.checkPrincipal(), b.checkName(), b.checkHost()} {
		if err != nil {
			return fmt.Errorf("the ACL can never match: %w. If it is meant literally, add it with kafka-acls", err)
		}
	}
	if problem := b.Check(); problem != "" {
		return errors.New(problem)
	}
	if !slices.Contains(b.Resource.Operations(), b.Operation) {
		return fmt.Errorf("the ACL can never match: %s does not apply to a resource of type %s; write one of %v",
			b.Operation, b.Resource, b.Resource.Operations())
	}
	return nil
}

func (b *Binding) checkPrincipal() error {
	kind, name, _ := strings.Cut(b.Principal, ":")
	switch trimmed := strings.TrimSpace(name); {
	case !strings.EqualFold(strings.TrimSpace(kind), "User"):
		return fmt.Errorf("principal %q does not have the type User; write one ACL for each user, as User:NAME", b.Principal)
	case trimmed == "":
		return fmt.Errorf("principal %q has no name; write one such as User:alice, or User:* for all", b.Principal)
	case kind != "User" || name != trimmed:
		return fmt.Errorf("principal %q is compared exactly; write %q", b.Principal, "User:"+trimmed)
	case strings.ContainsAny(name, ",;") && !strings.Contains(name, "="): // a certificate's subject has commas
		return fmt.Errorf("principal %q is no list; write one ACL for each user", b.Principal)
	case name != Wildcard && strings.HasSuffix(name, Wildcard):
		return fmt.Errorf("* in principal %q is no wildcard; write one ACL for each user, or User:* for all", b.Principal)
	}
	return nil
}

func (b *Binding) checkName() error {
	prefix, isGlob := strings.CutSuffix(b.Name, Wildcard)
	switch foreign := strings.IndexFunc(b.Name, isForeignToTopics); {
	case b.Name == Wildcard && b.Pattern == Prefixed:
		return errors.New("a prefix * is no wildcard; for all names, write * with the pattern type literal")
	case b.Name == Wildcard, b.Resource == User: // a user's name may be a certificate's subject
	case isGlob && !strings.Contains(prefix, Wildcard):
		return fmt.Errorf("* in %q is no wildcard; write %q with the pattern type prefixed", b.Name, prefix)
	case strings.Contains(b.Name, Wildcard):
		return fmt.Errorf("* in %q is no wildcard; write a whole name, or a prefix with the pattern type prefixed", b.Name)
	case b.Name != strings.TrimSpace(b.Name):
		return fmt.Errorf("%q is compared exactly; write it without the spaces around it", b.Name)
	case strings.Contains(b.Name, ","):
		return fmt.Errorf("%q is no list; write one ACL for each name or prefix", b.Name)
	case b.Resource == Topic && foreign >= 0:
		return fmt.Errorf("%q is not a topic's name, because of %q; write one ACL for each name or prefix",
			b.Name, []rune(b.Name[foreign:])[0])
	}
	return nil
}

// isForeignToTopics allows more than a topic's name does, because ACLs for topics also govern the
// schema registry's subjects, such as shop/order.proto.
func isForeignToTopics(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-/:@$#+", r)
}

func (b *Binding) checkHost() error {
	if host, err := netip.ParseAddr(b.Host); err == nil && !host.IsUnspecified() || b.Host == Wildcard || strings.Contains(b.Host, "/") {
		return nil // Check parses ranges
	}
	return fmt.Errorf("host %q is not a client's IP address; write one such as 127.0.0.1, a range such as 10.0.0.0/8, or * for all", b.Host)
}
