package filter

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Users is a list of users in the settings of a filter. In a name, * matches any characters. An
// element that begins with GroupPrefix is a group. The YAML file of the proxy says who belongs to
// it, and replaces it by its members.
type Users []string

// GroupPrefix begins the elements of Users that stand for a group that a login names, such as a
// claim in a token.
const GroupPrefix = "group:"

// Clients says for which clients a rule of a filter holds. All filters share it, and so their
// settings have the same keys: users, except-users and clients.
type Clients struct {
	users, except             Users // the names of users
	foldedUsers, foldedExcept Users
	ids                       []string // client ids
}

// NewClients returns the clients that have one of these users and one of these client ids. An empty
// list stands for all.
func NewClients(users, except Users, ids []string) (*Clients, error) {
	for _, pattern := range slices.Concat([]string(users), except, ids) {
		if err := CheckPattern(pattern); err != nil {
			return nil, fmt.Errorf("%q: %w", pattern, err)
		}
	}
	for _, list := range []Users{users, except} {
		if slices.Contains(list, "") {
			return nil, errors.New("a user has no name")
		}
	}
	return &Clients{
		users: users, except: except, ids: ids, foldedUsers: foldAll(users), foldedExcept: foldAll(except),
	}, nil
}

// IsAll reports whether the rule holds for all clients.
func (c *Clients) IsAll() bool { return len(c.users) == 0 && len(c.except) == 0 && len(c.ids) == 0 }

// NamesUsers reports whether the rule depends on the user.
func (c *Clients) NamesUsers() bool { return len(c.users) > 0 || len(c.except) > 0 }

// Restricts reports whether a rule that takes something away holds for a client. It holds for
// clients whose user is unknown, and for every spelling of a name.
func (c *Clients) Restricts(x *Exchange) bool {
	if x.Client.Principal != "" && c.NamesUsers() {
		n := x.Client.allNames()
		isExcepted := len(c.except) > 0 && namesClient(c.except, n.names, n.groups)
		if isExcepted || !n.mayBeIn(c.foldedUsers) {
			return false
		}
	}
	return MatchesAny(c.ids, x.ClientID)
}

// Permits reports whether a rule that allows something holds for a client. Of the users, it needs
// the exact name. Clients whose user is unknown are permitted only if all users are.
func (c *Clients) Permits(x *Exchange) bool {
	if c.NamesUsers() {
		n := x.Client.allNames()
		isExcepted := len(c.except) > 0 && (x.Client.Principal == "" || n.mayBeIn(c.foldedExcept))
		if isExcepted || !namesClient(c.users, n.names, n.groups) {
			return false
		}
	}
	return MatchesAny(c.ids, x.ClientID)
}

// Limit changes the hooks of a filter that takes something away, so that they act only on these
// clients.
func (c *Clients) Limit(hooks []Hook) []Hook {
	if c.IsAll() {
		return hooks
	}
	for i := range hooks {
		h := &hooks[i]
		if before := h.Before; before != nil {
			h.Before = func(x *Exchange) error {
				if !c.Restricts(x) {
					return nil
				}
				return before(x)
			}
		}
		if request := h.Request; request != nil {
			h.Request = func(x *Exchange, r kmsg.Request) (kmsg.Response, error) {
				if !c.Restricts(x) {
					x.SkipResponse()
					return nil, nil
				}
				return request(x, r)
			}
			if h.Key == int16(kmsg.Produce) && h.Start == nil && h.Response == nil {
				// The records of other clients need not be read.
				h.Start = func(x *Exchange, _ *protocol.ProduceStart) bool { return !c.Restricts(x) }
			}
		}
	}
	return hooks
}

// AllowsUser reports whether a list of users that may do something contains a client's user. The
// user can be listed by the name in the directory, or exactly as the client sent the name.
func AllowsUser(patterns []string, c *Client) bool {
	n := c.allNames()
	return namesClient(patterns, n.names, n.groups)
}

// RestrictsUser reports whether a list of users that may not do something contains a client's user,
// by any of both names. It ignores case, as directories do, so that no other spelling avoids the
// list.
func RestrictsUser(patterns []string, c *Client) bool {
	return c.allNames().mayBeIn(foldAll(patterns))
}

// namesClient reports whether a list of users has one of a client's names or groups, or is empty.
func namesClient(list, names, groups []string) bool {
	for _, pattern := range list {
		from := names
		if group, isGroup := strings.CutPrefix(pattern, GroupPrefix); isGroup {
			pattern = group
			from = groups
		}
		for _, name := range from {
			if matches(pattern, name) {
				return true
			}
		}
	}
	return len(list) == 0
}
