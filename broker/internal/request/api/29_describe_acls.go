package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// DescribeAcls (29), v1-3. Answered by any broker.
//
// Needs: DESCRIBE on Cluster.
// Differs from Kafka: nothing known.

// aclCost estimates the memory for an access control entry in the response, without its strings.
const aclCost = 200

func describeACLs(s *Server, c *Call, q *kmsg.DescribeACLsRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DescribeACLsResponse)
	if q.ResourceType == 0 || q.ResourcePatternType == 0 || q.Operation == 0 || q.PermissionType == 0 {
		return nil, unknownACL(q)
	}
	refuse := refuseWith(resp, &resp.ErrorCode, &resp.ErrorMessage)
	if code, why := s.aclProblem(c.Session, acl.Describe); code != protocol.None {
		response := refuse(code)
		resp.ErrorMessage = &why
		return response, nil
	}
	filter := acl.Filter{
		Resource:   acl.Resource(q.ResourceType),
		Name:       q.ResourceName,
		Pattern:    acl.Pattern(q.ResourcePatternType),
		Principal:  q.Principal,
		Host:       q.Host,
		Operation:  acl.Operation(q.Operation),
		Permission: acl.Permission(q.PermissionType),
	}
	img := s.Image()
	cost := 0
	for b := range img.ACLs() {
		if filter.Matches(&b) {
			cost += aclCost + len(b.Name) + len(b.Principal) + len(b.Host)
		}
	}
	if err := c.reserveAnswer(cost); err != nil {
		return nil, err
	}
	for b := range img.ACLs() { // sorted, so the entries of a resource follow each other
		if !filter.Matches(&b) {
			continue
		}
		n := len(resp.Resources)
		if n == 0 || resp.Resources[n-1].ResourceName != b.Name ||
			acl.Resource(resp.Resources[n-1].ResourceType) != b.Resource ||
			acl.Pattern(resp.Resources[n-1].ResourcePatternType) != b.Pattern {
			resource := kmsg.NewDescribeACLsResponseResource()
			resource.ResourceType = kmsg.ACLResourceType(b.Resource)
			resource.ResourceName = b.Name
			resource.ResourcePatternType = kmsg.ACLResourcePatternType(b.Pattern)
			resp.Resources = append(resp.Resources, resource)
			n++
		}
		entry := kmsg.NewDescribeACLsResponseResourceACL()
		entry.Principal = b.Principal
		entry.Host = b.Host
		entry.Operation = kmsg.ACLOperation(b.Operation)
		entry.PermissionType = kmsg.ACLPermissionType(b.Permission)
		resp.Resources[n-1].ACLs = append(resp.Resources[n-1].ACLs, entry)
	}
	return resp, nil
}
