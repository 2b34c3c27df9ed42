package protocol

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConfiguredUser is a user in a node's ScramLoginModule. Its password there is valid as long as the
// metadata has no credential for the user and the mechanism.
type ConfiguredUser struct {
	Name      string `json:"name"`
	Mechanism string `json:"mechanism"`
	Config    string `json:"config"` // or the file that has the login module
}

// DeletionError says why the user's stored credentials cannot be deleted.
func (u ConfiguredUser) DeletionError() error {
	return fmt.Errorf("cannot delete user %s, because it could then authenticate with the password in %s: set a new password "+
		"instead, or first replace the user there and restart the nodes", u.Name, u.Config)
}

// SetConfiguredUsers adds users to a response, as JSON in the tagged field LoginUsersTag.
func SetConfiguredUsers(r *kmsg.DescribeUserSCRAMCredentialsResponse, users []ConfiguredUser) {
	if len(users) > 0 {
		text, _ := json.Marshal(users) // it has only strings
		r.UnknownTags.Set(LoginUsersTag, text)
	}
}

// ConfiguredUsers returns the users that SetConfiguredUsers has added.
func ConfiguredUsers(r *kmsg.DescribeUserSCRAMCredentialsResponse) (users []ConfiguredUser) {
	r.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == LoginUsersTag && json.Unmarshal(value, &users) != nil {
			users = nil // another product's field
		}
	})
	return users
}
