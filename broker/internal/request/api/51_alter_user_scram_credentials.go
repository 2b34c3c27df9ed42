package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// AlterUserScramCredentials (51), v0. Answered by the controller; every broker forwards (KIP-554).
//
// Needs: ALTER on Cluster.
// Differs from Kafka: users come in the order of the request. A user in a running node's login module
// cannot be deleted (UNACCEPTABLE_CREDENTIAL), because the password there would become valid again.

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
	q, err := copyRequest(q)
	if err != nil {
		return nil, err
	}
	return respondLater(s.Log, func() Response {
		var kept []kmsg.AlterUserSCRAMCredentialsResponseResult
		if len(q.Deletions) > 0 {
			kept = keepConfiguredUsers(q, s.configuredUsers())
		}
		got, err := submit[*kmsg.AlterUserSCRAMCredentialsResponse](s.Controller, s.forwardTimeout(), q)
		if err != nil {
			return refuse(s.submitErrorCode(err))
		}
		got.Results = append(got.Results, kept...)
		return got
	}), nil
}

// keepConfiguredUsers removes the users from a request that it must not delete, and returns their results.
func keepConfiguredUsers(
	q *kmsg.AlterUserSCRAMCredentialsRequest, configured []protocol.ConfiguredUser,
) (results []kmsg.AlterUserSCRAMCredentialsResponseResult) {
	for _, u := range configured {
		before := len(q.Deletions)
		q.Deletions = slices.DeleteFunc(q.Deletions, func(d kmsg.AlterUserSCRAMCredentialsRequestDeletion) bool { return d.Name == u.Name })
		if len(q.Deletions) == before {
			continue
		}
		q.Upsertions = slices.DeleteFunc(q.Upsertions, func(c kmsg.AlterUserSCRAMCredentialsRequestUpsertion) bool { return c.Name == u.Name })
		results = append(results, kmsg.AlterUserSCRAMCredentialsResponseResult{
			User: u.Name, ErrorCode: int16(protocol.UnacceptableCredential), ErrorMessage: text(u.DeletionError().Error()),
		})
	}
	return results
}
