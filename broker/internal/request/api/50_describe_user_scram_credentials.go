package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// DescribeUserScramCredentials (50), v0. Answered by any broker (KIP-554).
//
// Needs: DESCRIBE on Cluster.
// Differs from Kafka: users come in the order of the request, or sorted. Tagged fields name the
// users in the nodes' login modules, and those as which nodes authenticate to each other.

// scramCost estimates the memory for a user in the response, without the name.
const scramCost = 250

func describeUserScramCredentials(
	s *Server, c *Call, q *kmsg.DescribeUserSCRAMCredentialsRequest,
) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DescribeUserSCRAMCredentialsResponse)
	if !s.mayCluster(c.Session, acl.Describe) {
		if err := c.reserveAnswer(scramCost * len(q.Users)); err != nil {
			return nil, err
		}
		return noSCRAMUsers(resp, len(q.Users)), nil
	}
	resp.ErrorMessage = new(string) // "", as in Kafka
	protocol.SetNodeUsers(resp, s.NodeUsers)
	img := s.Image()
	times := map[string]int{}
	cost := 0
	var users []string // without repetitions, in the order of the request
	add := func(user string) {
		times[user]++
		if times[user] == 1 {
			users = append(users, user)
			cost += scramCost + 3*len(user)
		}
	}
	for _, u := range q.Users {
		add(u.Name)
	}
	if len(q.Users) == 0 {
		for key := range img.SCRAMCredentials() {
			if len(users) == 0 || users[len(users)-1] != key.User {
				add(key.User)
			}
		}
	}
	if err := c.reserveAnswer(cost); err != nil {
		return nil, err
	}
	for _, user := range users {
		resp.Results = append(resp.Results, describeSCRAMUser(img, user, times[user] > 1))
	}
	if len(q.Users) > 0 {
		return resp, nil
	}
	return respondLater(s.Log, func() Response {
		protocol.SetConfiguredUsers(resp, s.configuredUsers())
		return resp
	}), nil
}

func (s *Server) configuredUsers() []protocol.ConfiguredUser {
	if s.LoginUsers == nil {
		return nil
	}
	return s.LoginUsers(context.Background()) // it limits the wait itself
}

// noSCRAMUsers refuses a client without permission. As in Kafka, the response has an entry without
// a name for each user of the request.
func noSCRAMUsers(resp *kmsg.DescribeUserSCRAMCredentialsResponse, users int) Response {
	resp.ErrorCode = int16(protocol.ClusterAuthorizationFailed)
	for range users {
		r := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
		r.ErrorCode = resp.ErrorCode
		resp.Results = append(resp.Results, r)
	}
	return resp
}

func describeSCRAMUser(
	img *controller.Image, user string, twice bool,
) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	r := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
	r.User = user
	if twice {
		r.ErrorCode = int16(protocol.DuplicateResource)
		r.ErrorMessage = text("Cannot describe SCRAM credentials for the same user twice in a " +
			"single request: " + user)
		return r
	}
	for _, mechanism := range []int8{1, 2} {
		if credential, ok := img.SCRAMCredential(user, mechanism); ok {
			info := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
			info.Mechanism, info.Iterations = mechanism, credential.Iterations
			r.CredentialInfos = append(r.CredentialInfos, info)
		}
	}
	if len(r.CredentialInfos) == 0 {
		r.ErrorCode = int16(protocol.ResourceNotFound)
		r.ErrorMessage = text("Attempt to describe a user credential that does not exist: " + user)
	}
	return r
}
