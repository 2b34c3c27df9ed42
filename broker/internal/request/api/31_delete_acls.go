package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// DeleteAcls (31), v1-3. Answered by the controller; every broker forwards.
//
// Needs: ALTER on Cluster.
// Differs from Kafka: nothing known.

func deleteACLs(s *Server, call *Call, q *kmsg.DeleteACLsRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DeleteACLsResponse)
	n := len(q.Filters)
	for i := range q.Filters {
		f := &q.Filters[i]
		if f.ResourceType == 0 || f.ResourcePatternType == 0 || f.Operation == 0 ||
			f.PermissionType == 0 {
			return nil, unknownACL(q)
		}
	}
	refuse := func(code protocol.Code, why string) Response {
		for range n {
			resp.Results = append(resp.Results, kmsg.DeleteACLsResponseResult{
				ErrorCode:    int16(code),
				ErrorMessage: &why,
			})
		}
		return resp
	}
	if code, why := s.aclProblem(call.Session, acl.Alter); code != protocol.None {
		return refuse(code, why), nil
	}
	return forward(s, s.forwardTimeout(), q, func(code protocol.Code) Response {
		return refuse(code, code.Message())
	})
}
