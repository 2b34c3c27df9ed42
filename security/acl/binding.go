package acl

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"weir/internal/text/lazyregexp"
)

// Resource is a kind of resource (org.apache.kafka.common.resource.ResourceType).
type Resource int8

// The kinds of resources. Only filters use AnyResource.
const (
	AnyResource     Resource = 1
	Topic           Resource = 2
	Group           Resource = 3
	Cluster         Resource = 4
	TransactionalID Resource = 5
	DelegationToken Resource = 6
	User            Resource = 7
)

// SomeTopic is a kind only for Rules.Allows, which then reports whether at least one topic is allowed.
const SomeTopic Resource = -2

// Pattern tells how the name in a binding is compared
// (org.apache.kafka.common.resource.PatternType).
type Pattern int8

// The patterns. Only filters use AnyPattern and Match.
const (
	AnyPattern Pattern = 1
	Match      Pattern = 2
	Literal    Pattern = 3
	Prefixed   Pattern = 4
)

// Operation is an operation on a resource (org.apache.kafka.common.acl.AclOperation).
type Operation int8

// The operations. Only filters use AnyOperation, and only bindings use All.
const (
	AnyOperation    Operation = 1
	All             Operation = 2
	Read            Operation = 3
	Write           Operation = 4
	Create          Operation = 5
	Delete          Operation = 6
	Alter           Operation = 7
	Describe        Operation = 8
	ClusterAction   Operation = 9
	DescribeConfigs Operation = 10
	AlterConfigs    Operation = 11
	IdempotentWrite Operation = 12
	CreateTokens    Operation = 13
	DescribeTokens  Operation = 14
	TwoPhaseCommit  Operation = 15
)

// Permission tells whether a binding allows or denies
// (org.apache.kafka.common.acl.AclPermissionType).
type Permission int8

// The permissions. Only filters use AnyPermission.
const (
	AnyPermission Permission = 1
	Deny          Permission = 2
	Allow         Permission = 3
)

// Wildcard is the name that stands for all resources, and the host that stands for all clients.
const Wildcard = "*"

// Everybody is the principal that stands for all users.
const Everybody = "User:*"

var (
	resourceNames = []string{"UNKNOWN", "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID",
		"DELEGATION_TOKEN", "USER"}
	patternNames    = []string{"UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"}
	permissionNames = []string{"UNKNOWN", "ANY", "DENY", "ALLOW"}
	operationNames  = []string{
		"UNKNOWN", "ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE",
		"CLUSTER_ACTION", "DESCRIBE_CONFIGS",
		"ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT",
	}
)

func nameOf(names []string, i int8) string {
	if i < 0 || int(i) >= len(names) {
		i = 0
	}
	return names[i]
}

// String returns Kafka's name.
func (r Resource) String() string { return nameOf(resourceNames, int8(r)) }

// String returns Kafka's name.
func (p Pattern) String() string { return nameOf(patternNames, int8(p)) }

// String returns Kafka's name.
func (o Operation) String() string { return nameOf(operationNames, int8(o)) }

// String returns Kafka's name.
func (p Permission) String() string { return nameOf(permissionNames, int8(p)) }

// isKnown reports whether Kafka 4.4 has this value.
func isKnown[T ~int8](names []string, v T) bool { return v > 0 && int(v) < len(names) }

// Binding allows or denies one operation to one principal. Two equal bindings are the same binding.
type Binding struct {
	Resource   Resource
	Name       string
	Pattern    Pattern
	Principal  string // such as "User:alice"
	Host       string // an address, a range such as 10.0.0.0/8, or Wildcard
	Operation  Operation
	Permission Permission
}

// Check returns Kafka's message if the binding is invalid, and "" otherwise.
func (b *Binding) Check() string {
	switch {
	case b.Resource == AnyResource || !isKnown(resourceNames, b.Resource):
		return "Invalid resourceType " + b.Resource.String()
	case b.Pattern != Literal && b.Pattern != Prefixed:
		return "Invalid patternType " + b.Pattern.String()
	case b.Operation == AnyOperation || !isKnown(operationNames, b.Operation):
		return "Invalid operation " + b.Operation.String()
	case b.Permission != Allow && b.Permission != Deny:
		return "Invalid permissionType " + b.Permission.String()
	case b.Name == "":
		return "Resource name should not be empty"
	case !strings.Contains(b.Principal, ":"):
		return "Could not parse principal from `" + b.Principal + "` (no colon is present " +
			"separating the principal type from the principal name)"
	case b.Host == "":
		return "Host pattern cannot be null or empty"
	}
	if strings.Contains(b.Host, "/") {
		if _, err := parseRange(b.Host); err != nil {
			return fmt.Sprintf("Invalid CIDR notation '%s': %s", b.Host, err)
		}
	}
	return ""
}

var rangeV4 = lazyregexp.New(`^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})/(\d{1,2})$`)

// parseRange parses a range of addresses as Kafka 4.4 does. The numbers of an IPv4 address may have
// leading zeros.
func parseRange(s string) (netip.Prefix, error) {
	//nolint:staticcheck // clients see this text, and it is Kafka's
	bad := fmt.Errorf("Could not parse [%s]", s)
	if !strings.Contains(s, ":") {
		parts := rangeV4().FindStringSubmatch(s)
		if parts == nil {
			return netip.Prefix{}, bad
		}
		var ip [4]byte
		for i := range ip {
			n, _ := strconv.Atoi(parts[i+1])
			if n > 255 {
				//nolint:staticcheck // as above
				return netip.Prefix{}, fmt.Errorf("Value [%d] not in range [0,255]", n)
			}
			ip[i] = byte(n)
		}
		bits, _ := strconv.Atoi(parts[5])
		if bits > 32 {
			//nolint:staticcheck // as above
			return netip.Prefix{}, fmt.Errorf("Value [%d] not in range [0,32]", bits)
		}
		return netip.PrefixFrom(netip.AddrFrom4(ip), bits).Masked(), nil
	}
	text, length, _ := strings.Cut(s, "/")
	addr, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
	bits, err2 := strconv.ParseUint(length, 10, 8)
	if err != nil || err2 != nil || bits > 128 || addr.Is4In6() || addr.Zone() != "" {
		return netip.Prefix{}, bad
	}
	return netip.PrefixFrom(addr, int(bits)).Masked(), nil
}

// ClusterName is the name of the one resource of type Cluster.
const ClusterName = "kafka-cluster"
