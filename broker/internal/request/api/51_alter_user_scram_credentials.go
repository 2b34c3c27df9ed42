package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// AlterUserScramCredentials (51), v0. Answered by the controller; every broker forwards (KIP-554).
//
// Needs: ALTER on Cluster.
// Differs from Kafka: users come in the order of the request.

func alterUserScramCredentials(
	s *Server, c *Call, q *kmsg.AlterUserSCRAMCredentialsRequest,
) (Response, error) {
	resp := q.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	var users []string
	seen := map[string]bool{}
	add := func(user string) {
		if !seen[user] {
			user = string([]byte(user)) // the request's memory is used again
			seen[user] = true
			users = append(users, user)
		}
	}
	for i := range q.Deletions {
		add(q.Deletions[i].Name)
	}
	for i := range q.Upsertions {
		add(q.Upsertions[i].Name)
	}
	refuse := func(code protocol.Code) Response {
		for _, u := range users {
			resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{
				User:         u,
				ErrorCode:    int16(code),
				ErrorMessage: text(code.Message()),
			})
		}
		return resp
	}
	if !s.mayCluster(c.Session, acl.Alter) {
		return refuse(protocol.ClusterAuthorizationFailed), nil
	}
	return forward(s, s.forwardTimeout(), q, refuse)
}
