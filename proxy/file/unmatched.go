package file

import (
	"fmt"
	"slices"
	"strings"

	"weir/proxy"
	"weir/proxy/filter"
	"weir/security"
	saslserver "weir/security/sasl"
)

// A part of a rule that provably cannot match goes to addUnmatched. One that probably does not match what
// its author means is a hint.
//
// A plain name that is no user of the cluster is like an absent topic, and never rejects the file: clusters
// share rules, and the reload that revokes a password must succeed although a rule still names its user.

// possibleClients says which users and groups the clients of a cluster can have.
type possibleClients struct {
	hasAnyName   bool            // brokers, a directory or an issuer name users
	listed       []filter.Client // otherwise the users of the key sasl
	mayBeUnknown bool
	hasGroups    bool // an authentication can list the groups of its user

	hasCertificates bool                      // that name users
	mapper          *security.PrincipalMapper // of their subjects; nil if there is none
}

// findPossibleClients returns the clients that can connect to v, which was converted from c. listed
// are the users of its key sasl.
func findPossibleClients(c *cluster, v *proxy.Cluster, listed []security.User) possibleClients {
	if c.SASL == nil {
		passes := c.UpstreamSASL == nil && !v.Single
		hasCertificates := c.TLS != nil && c.TLS.CA != ""
		return possibleClients{
			hasAnyName: passes, hasGroups: passes && c.GroupsClaim != "",
			mayBeUnknown:    passes || !hasCertificates || c.TLS.ClientAuth == "requested",
			hasCertificates: hasCertificates, mapper: v.CertificateNames,
		}
	}
	p := possibleClients{
		hasAnyName: v.SASL == nil || len(v.SASL.Mechanisms) > 0, // nil after a problem
		hasGroups: c.SASL.LDAP != nil && c.SASL.LDAP.GroupAttribute != "" ||
			c.GroupsClaim != "" && slices.Contains(c.SASL.Mechanisms, saslserver.OAuthBearer),
		listed: make([]filter.Client, len(listed)),
	}
	for i, u := range listed {
		p.listed[i].Identify(filter.Identity{User: u.Name})
	}
	return p
}

// whyNobody returns why no client can be one of these users, or "" if one can.
func (p *possibleClients) whyNobody(users filter.Users, grants bool) string {
	switch {
	case p.hasAnyName || slices.Contains(users, "*"):
	case p.hasCertificates:
		if p.mapper == nil && !slices.ContainsFunc(users, canBeSubject) {
			return `clients are identified by their certificate subjects, such as "CN=bob,O=Shop"`
		}
	case p.mayBeUnknown:
		if grants {
			return "all clients are unauthenticated: add sasl to the cluster"
		}
	default:
		has := filter.RestrictsUser
		if grants {
			has = filter.AllowsUser
		}
		if !slices.ContainsFunc(p.listed, func(c filter.Client) bool { return has(users, &c) }) {
			return "sasl has no such user"
		}
	}
	return ""
}

func canBeSubject(pattern string) bool { return strings.ContainsAny(pattern, "=*?[") }

// looksLikeRegexp reports whether a pattern for users or client ids begins as only regular expressions do.
func looksLikeRegexp(pattern string) bool {
	return strings.HasPrefix(pattern, ".*") || strings.HasPrefix(pattern, ".+") || strings.HasPrefix(pattern, "^")
}

// meansListedUser reports whether a pattern that matches no user would match one as a list or a simple regular
// expression. NAME.* and names with spaces do not count, because their last user may just have been revoked.
func (p *possibleClients) meansListedUser(pattern string) bool {
	isRegexp := mayBeRegexp(pattern) && endsWithSeparator(strings.TrimSuffix(pattern, ".*"))
	if !isRegexp && !strings.ContainsAny(pattern, "|,;") {
		return false
	}
	return slices.ContainsFunc(splitPatterns(pattern), func(part string) bool {
		users := filter.Users{cutUserPrefix(part)}
		return slices.ContainsFunc(p.listed, func(c filter.Client) bool { return filter.RestrictsUser(users, &c) })
	})
}

// checkUser reports a user in the list key of a rule whom no client can be.
func (d *decoder) checkUser(key string, l listedName, grants bool, line int) {
	users := l.userPatterns(grants)
	advice := ""
	if _, ok := d.groups[l.text]; ok {
		advice = fmt.Sprintf("; for the group, write %s%s", filter.GroupPrefix, l.text)
	}
	if looksLikeRegexp(l.text) {
		advice = "; it is not a regular expression: list each user, with * for any characters"
	}
	p := &d.clients
	switch why := p.whyNobody(users, grants); {
	case why != "":
		if !grants && advice == "" && p.meansListedUser(l.text) {
			advice = "; it is neither a list nor a regular expression: list each user, with * for any characters"
		}
		d.addUnmatched(!grants && advice != "", line, "%s: %q matches no user: %s%s", key, l.text, why, advice)
	case looksLikeRegexp(l.text):
		d.addUnmatched(!grants, line, "%s: %q matches no user%s", key, l.text, advice)
	case advice != "":
		d.addHint(line, "%s: %q is a user%s", key, l.text, advice)
	case !p.hasCertificates:
	case p.mapper == nil && !slices.ContainsFunc(users, canBeSubject):
		d.addHint(line, "%s: %q matches no certificate: their user names are subjects, such as \"CN=bob,O=Shop\"",
			key, l.text)
	case p.mapper != nil && strings.Contains(l.text, "="):
		d.addHint(line, "%s: %q matches a certificate only if ssl.principal.mapping.rules keep its subject",
			key, l.text)
	}
}

// checkGroup reports a group in the list key of a rule to which no client can belong. A group can
// be empty, and can have users of other clusters too.
func (d *decoder) checkGroup(key, name string, grants bool, line int) {
	g := d.groups[name]
	if len(g.memberOf) > 0 {
		if !d.clients.hasGroups {
			effect := "cannot match"
			if p := &d.clients; !grants && (p.hasAnyName || p.hasCertificates) {
				effect = "matches every user that the key sasl does not list"
			}
			d.addWarning(line, "%s: member-of of group %q %s, because no authentication lists groups: "+
				"set groups-claim for bearer tokens, or group-attribute of ldap", key, name, effect)
		} else if !grants && d.clients.mayBeUnknown {
			d.addHint(line, "%s: users whose authentication at the brokers lists no groups, as with a password, "+
				"count as members of group %q", key, name)
		}
		return
	}
	if why := d.clients.whyNobody(g.patterns(grants), grants); why != "" && len(g.users) > 0 {
		d.addWarning(line, "%s: no user of group %q matches anybody: %s", key, name, why)
	}
}
