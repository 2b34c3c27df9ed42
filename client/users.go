package client

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/protocol"
)

// User is a user with a SCRAM password, which is stored in the metadata or configured in a login module.
type User struct {
	Name       string   `json:"name"`
	Mechanisms []string `json:"mechanisms"`
	Brokers    bool     `json:"brokers,omitempty"` // the brokers authenticate to each other as this user
	Config     string   `json:"config,omitempty"`  // the config or file whose login module has the user
}

// Users returns all users by name. Only Weir's brokers tell which users are configured.
func (c *Client) Users(ctx context.Context) ([]User, error) {
	resp, err := c.describeCredentials(ctx, nil)
	if err != nil {
		return nil, err
	}
	byName := map[string]*User{}
	user := func(name string, mechanisms ...string) *User {
		if byName[name] == nil {
			byName[name] = &User{Name: name, Mechanisms: []string{}}
		}
		byName[name].Mechanisms = append(byName[name].Mechanisms, mechanisms...)
		return byName[name]
	}
	for _, r := range resp.Results {
		for _, info := range r.CredentialInfos {
			user(r.User, kadm.ScramMechanism(info.Mechanism).String())
		}
	}
	for _, u := range protocol.ConfiguredUsers(resp) {
		user(u.Name, u.Mechanism).Config = u.Config
	}
	for _, name := range protocol.NodeUsers(resp) {
		user(name).Brokers = true
	}
	users := []User{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		u := byName[name]
		u.Mechanisms = slices.Compact(slices.Sorted(slices.Values(u.Mechanisms)))
		users = append(users, *u)
	}
	return users, nil
}

// FindUser returns the user with a name, or nil.
func FindUser(all []User, name string) *User {
	if i := slices.IndexFunc(all, func(u User) bool { return u.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// CheckDeletion returns the error with which the brokers would reject the user's deletion.
func (u *User) CheckDeletion() error {
	switch {
	case u.Config != "":
		return protocol.ConfiguredUser{Name: u.Name, Config: u.Config}.DeletionError()
	case u.Brokers:
		return fmt.Errorf("cannot delete user %s, because the brokers authenticate to each other as this user", u.Name)
	}
	return nil
}
