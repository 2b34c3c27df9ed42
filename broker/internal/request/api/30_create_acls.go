package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// CreateAcls (30), v1-3. Answered by the controller; every broker forwards.
//
// Needs: ALTER on Cluster.
// Differs from Kafka:
//   - The host of an ACL can be an IPv6 address in any notation.
//   - An ACL for the resource name * applies to every resource. Kafka does not apply the ACL to
//     resources whose own name begins with *.

func createACLs(s *Server, call *Call, q *kmsg.CreateACLsRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.CreateACLsResponse)
	n := len(q.Creations)
	odd := false
	for i := range q.Creations {
		x := &q.Creations[i]
		if x.ResourceType == 0 || x.ResourcePatternType == 0 || x.Operation == 0 ||
			x.PermissionType == 0 {
			return nil, unknownACL(q)
		}
		odd = odd || x.ResourceType == kmsg.ACLResourceTypeAny ||
			x.ResourcePatternType == kmsg.ACLResourcePatternTypeAny ||
			x.ResourcePatternType == kmsg.ACLResourcePatternTypeMatch ||
			x.Operation == kmsg.ACLOperationAny || x.PermissionType == kmsg.ACLPermissionTypeAny
	}
	refuse := func(code protocol.Code, why string) Response {
		for range n {
			resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{
				ErrorCode:    int16(code),
				ErrorMessage: &why,
			})
		}
		return resp
	}
	if code, why := s.aclProblem(call.Session, acl.Alter); code != protocol.None {
		return refuse(code, why), nil
	}
	if odd { // only filters have these values; Kafka throws an exception
		for range n {
			resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{
				ErrorCode: int16(protocol.UnknownServerError),
			})
		}
		return resp, nil
	}
	return forward(s, s.forwardTimeout(), q, func(code protocol.Code) Response {
		return refuse(code, code.Message())
	})
}
