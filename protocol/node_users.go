package protocol

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// NodeUsersTag is a tagged field that Weir adds to the DescribeUserScramCredentials response. It
// has the users as which the nodes log in to each other, separated by zero bytes. Clients skip
// tagged fields that they do not know.

// SetNodeUsers adds the users as which the nodes of the cluster log in to each other to a response.
func SetNodeUsers(r *kmsg.DescribeUserSCRAMCredentialsResponse, users []string) {
	if len(users) > 0 {
		r.UnknownTags.Set(NodeUsersTag, []byte(strings.Join(users, "\x00")))
	}
}

// NodeUsers returns the users that SetNodeUsers has added, or nil. Other brokers than Weir's do not
// name these users.
func NodeUsers(r *kmsg.DescribeUserSCRAMCredentialsResponse) (users []string) {
	r.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == NodeUsersTag {
			users = strings.Split(string(value), "\x00")
		}
	})
	return users
}
