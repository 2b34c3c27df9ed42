package client

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/security/acl"
)

// ACLResource is the resource of an ACL. With a nil name, or a pattern that matches several
// resources, it is a filter.
type ACLResource struct {
	Type    kmsg.ACLResourceType
	Name    *string
	Pattern kmsg.ACLResourcePatternType
}

// String returns the resource as Kafka prints it.
func (r ACLResource) String() string {
	name := "<any>"
	if r.Name != nil {
		name = *r.Name
	}
	return "ResourcePattern(resourceType=" + r.Type.String() + ", name=" + name + ", patternType=" +
		r.Pattern.String() + ")"
}

// ACLEntry allows or denies an operation to a principal.
type ACLEntry struct {
	Principal, Host string
	Operation       kmsg.ACLOperation
	Permission      kmsg.ACLPermissionType
}

// String returns the entry as Kafka prints it.
func (e ACLEntry) String() string {
	return "(principal=" + e.Principal + ", host=" + e.Host + ", operation=" + OperationName(e.Operation) +
		", permissionType=" + e.Permission.String() + ")"
}

// twoPhaseCommit is an operation that kmsg does not name.
const twoPhaseCommit kmsg.ACLOperation = 15

// OperationName returns the name of an operation in Java.
func OperationName(o kmsg.ACLOperation) string {
	if o == twoPhaseCommit {
		return "TWO_PHASE_COMMIT"
	}
	return o.String()
}

// ParseOperation parses the name of an operation, in a form such as Describe, DESCRIBE_CONFIGS or
// DescribeConfigs. It returns 0 for an unknown name.
func ParseOperation(name string) kmsg.ACLOperation {
	for o := kmsg.ACLOperationAny; o <= twoPhaseCommit; o++ {
		if java := OperationName(o); strings.ToUpper(name) == java || name == pascal(java) {
			return o
		}
	}
	return 0
}

// pascal turns DESCRIBE_CONFIGS into DescribeConfigs.
func pascal(name string) string {
	var b strings.Builder
	for word := range strings.SplitSeq(name, "_") {
		b.WriteString(word[:1] + strings.ToLower(word[1:]))
	}
	return b.String()
}

// ACLOperations returns the names of the operations that apply to a type of resource.
func ACLOperations(kind kmsg.ACLResourceType) (names []string) {
	for _, o := range acl.Resource(kind).Operations() {
		names = append(names, o.String())
	}
	return names
}

// ACL is an entry for a resource.
type ACL struct {
	Resource ACLResource
	Entry    ACLEntry
}

// CheckUseful returns an error if no request can match the ACL: see acl.Binding.CheckUseful.
func (a ACL) CheckUseful() error {
	b := acl.Binding{
		Resource: acl.Resource(a.Resource.Type), Name: *a.Resource.Name, Pattern: acl.Pattern(a.Resource.Pattern),
		Principal: a.Entry.Principal, Host: a.Entry.Host,
		Operation: acl.Operation(a.Entry.Operation), Permission: acl.Permission(a.Entry.Permission),
	}
	return b.CheckUseful()
}

// DescribeACLs returns the ACLs of the resources that a filter matches.
func (c *Client) DescribeACLs(ctx context.Context, filter ACLResource) ([]ACL, error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType = filter.Type
	req.ResourceName = filter.Name
	req.ResourcePatternType = filter.Pattern
	req.Operation = kmsg.ACLOperationAny
	req.PermissionType = kmsg.ACLPermissionTypeAny
	answer, err := c.Manage(ctx, "describeAcls", req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeACLsResponse)
	if err := Failure(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	var all []ACL
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			all = append(all, ACL{ACLResource{r.ResourceType, &r.ResourceName, r.ResourcePatternType},
				ACLEntry{
					Principal:  a.Principal,
					Host:       a.Host,
					Operation:  a.Operation,
					Permission: a.PermissionType,
				}})
		}
	}
	return all, nil
}

// CreateACLs adds entries to a resource.
func (c *Client) CreateACLs(ctx context.Context, resource ACLResource, entries []ACLEntry) error {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, e := range entries {
		n := kmsg.NewCreateACLsRequestCreation()
		n.ResourceType = resource.Type
		n.ResourceName = *resource.Name
		n.ResourcePatternType = resource.Pattern
		n.Principal, n.Host, n.Operation, n.PermissionType = e.Principal, e.Host, e.Operation, e.Permission
		req.Creations = append(req.Creations, n)
	}
	answer, err := c.Manage(ctx, "createAcls", req)
	if err != nil {
		return err
	}
	for _, result := range answer.(*kmsg.CreateACLsResponse).Results {
		if err := Failure(result.ErrorCode, result.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// DeleteACLs deletes entries of the resources that a filter matches. Without entries, it deletes
// them all.
func (c *Client) DeleteACLs(ctx context.Context, resource ACLResource, entries []ACLEntry) error {
	filter := kmsg.NewDeleteACLsRequestFilter()
	filter.ResourceType = resource.Type
	filter.ResourceName = resource.Name
	filter.ResourcePatternType = resource.Pattern
	filter.Operation = kmsg.ACLOperationAny
	filter.PermissionType = kmsg.ACLPermissionTypeAny
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, e := range entries {
		f := filter
		f.Principal, f.Host, f.Operation, f.PermissionType = &e.Principal, &e.Host, e.Operation, e.Permission
		req.Filters = append(req.Filters, f)
	}
	if len(entries) == 0 {
		req.Filters = append(req.Filters, filter)
	}
	answer, err := c.Manage(ctx, "deleteAcls", req)
	if err != nil {
		return err
	}
	for _, result := range answer.(*kmsg.DeleteACLsResponse).Results {
		if err := Failure(result.ErrorCode, result.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}
