package file

import (
	"maps"
	"slices"
	"strings"

	"weir/proxy"
	saslserver "weir/security/sasl"
)

// namedUser is a user that a rule of a filter names.
type namedUser struct {
	name string
	line int
}

// addUserHints adds hints for rules by user that can hold for more clients than their author
// expects, because the proxy does not know the user, or takes two users for one.
func (d *decoder) addUserHints(c *cluster, v *proxy.Cluster) {
	if len(d.ruleUsers) == 0 {
		return
	}
	line := d.ruleUsers[0].line
	hasCertificates := d.clients.hasCertificates
	switch {
	case c.SASL != nil:
		d.addSameNames(v)
	case d.clients.hasAnyName: // logins pass through
		if v.PassingLogins.Ticket == nil {
			d.addHint(line, "this rule lists users: those that authenticate to the brokers with GSSAPI count as "+
				"unknown. Set principals-file to a file with the brokers' keytab")
		}
		if v.TokensMechanism == nil {
			d.addHint(line, "this rule lists users: those that authenticate to the brokers with delegation tokens "+
				"count as unknown. Set tokens-sasl")
		}
		if hasCertificates {
			d.addHint(line, "clients have a certificate and can also authenticate to the brokers: rules apply "+
				"to both names")
		}
	case !hasCertificates:
		d.addHint(line, "this rule lists users, but all clients are unauthenticated: add sasl to the cluster")
	}
}

// addSameNames adds a hint for each user in a rule who can be somebody else with another login.
// Users of a directory cannot have the name of a user in the file.
func (d *decoder) addSameNames(v *proxy.Cluster) {
	if v.SASL == nil || v.SASL.Users == nil {
		return
	}
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(v.SASL.Mechanisms)), func(m string) bool {
		return m == saslserver.Plain
	})
	seen := map[string]bool{}
	for _, u := range d.ruleUsers {
		if len(others) > 0 && v.SASL.Users.Knows(u.name) && !seen[u.name] {
			seen[u.name] = true
			d.addHint(u.line, "user %q has a password here, and the same name can also authenticate with %s: "+
				"rules treat both as the same user", u.name, strings.Join(others, " or "))
		}
	}
}
