package filter

import (
	"slices"
	"strings"
)

// Client describes the sender of a request. It is the one place that says who a client is: the
// proxy calls Identify when it learns that from a certificate or a login.
type Client struct {
	Remote string // address and port
	// Principal is the user as a broker names it: "User:" and the name. It is empty if the proxy
	// does not know the user.
	Principal string
	// The name with which the client logged in with PLAIN. An LDAP directory can know the user by
	// another name, which is the principal then.
	LoginName string

	proven *provenNames // by Identify
}

// Identity is what a client has proven about itself.
type Identity struct {
	User      string // the name without "User:"; empty if it is unknown
	LoginName string // see Client.LoginName
	// OtherNames are further names by which rules know the client, such as the user of its
	// certificate after a login at a broker.
	OtherNames []string
	Groups     []string // those that the login has named, as it spells them
	// HasUnknownLogin is true if the client may also be a user whose name the proxy cannot read.
	// Rules that take something away from some users then hold for the client.
	HasUnknownLogin bool
	// HasUnknownGroups is true if the client may belong to groups that Groups does not list. Rules
	// that take something away from any group then hold for the client.
	HasUnknownGroups bool
	// PossibleGroups are groups to which the client may belong. They restrict it, but grant nothing.
	PossibleGroups []string
}

// provenNames has all names of a client, so that no request needs memory for them.
type provenNames struct {
	principal, loginName string // of the Client for which the names were made
	names, foldedNames   []string
	groups, foldedGroups []string
	hasUnknownLogin      bool
	hasUnknownGroups     bool
}

// Identify sets who the client is.
func (c *Client) Identify(who Identity) {
	c.Principal = ""
	c.LoginName = ""
	c.proven = nil
	if who.User == "" {
		return
	}
	c.Principal = "User:" + who.User
	c.LoginName = who.LoginName
	c.proven = c.collectNames(who.OtherNames, who.Groups)
	c.proven.foldedGroups = append(c.proven.foldedGroups, foldAll(who.PossibleGroups)...)
	c.proven.hasUnknownLogin = who.HasUnknownLogin
	c.proven.hasUnknownGroups = who.HasUnknownGroups
}

// collectNames returns all names of the client. A client that is not known has an empty name.
func (c *Client) collectNames(others, groups []string) *provenNames {
	n := &provenNames{principal: c.Principal, loginName: c.LoginName}
	n.names = []string{strings.TrimPrefix(c.Principal, "User:")}
	for _, other := range append([]string{c.LoginName}, others...) {
		if other != "" {
			n.names = append(n.names, other)
		}
	}
	for _, group := range groups {
		if group != "" {
			n.groups = append(n.groups, group)
		}
	}
	n.foldedNames = foldAll(n.names)
	n.foldedGroups = foldAll(n.groups)
	return n
}

// allNames returns all names of the client. They are made again if a program has changed the client
// itself.
func (c *Client) allNames() *provenNames {
	if n := c.proven; n != nil && n.principal == c.Principal && n.loginName == c.LoginName {
		return n
	}
	if c.Principal == "" && c.LoginName == "" {
		return &unknownClient
	}
	return c.collectNames(nil, nil)
}

var unknownClient = provenNames{names: []string{""}, foldedNames: []string{""}}

// mayBeIn reports whether the client may be a user of a list that is in folded case. That is true
// for every spelling of a name, for a login that the proxy cannot read, and for any group if the
// client's groups are unknown.
func (n *provenNames) mayBeIn(folded []string) bool {
	return n.hasUnknownLogin || n.hasUnknownGroups && slices.ContainsFunc(folded, isGroup) ||
		namesClient(folded, n.foldedNames, n.foldedGroups)
}

// isGroup reports whether an element of Users is a group. GroupPrefix alone stands for nobody.
func isGroup(user string) bool { return user != GroupPrefix && strings.HasPrefix(user, GroupPrefix) }

// foldAll returns a list in which texts that differ only in case are the same.
func foldAll(list []string) []string {
	folded := make([]string, len(list))
	for i, s := range list {
		folded[i] = foldCase(s)
	}
	return folded
}
