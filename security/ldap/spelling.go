package ldap

import (
	"errors"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"
	"golang.org/x/text/unicode/norm"

	"weir/internal/text/lazyregexp"
)

// A directory ignores the case of a name, spaces around it, and more (RFC 4518). A user with
// several spellings could avoid rules for one of them, so a user always has the name in the
// directory.

// errSpelling reports that the login is correct, but that the directory does not tell the user's
// name.
var errSpelling = errors.New("the LDAP server does not return the username, and the client sent unusual " +
	"characters or spaces")

// nameField is the attribute that has the names of users, and the text around a name in its values:
// for (mail=%s@example.com) the attribute mail and the text @example.com.
type nameField struct{ attribute, before, after string }

// comparedName finds the first comparison with %s in a filter or a distinguished name.
var comparedName = lazyregexp.New(
	`(?:^|[(,+])\s*([\w.;-]+)(?::[^=(),]*)?[~<>]?=([^(),+]*)%s([^(),+]*)`)

// findNameField returns the attribute that a filter or a distinguished name compares with a login
// name. The attribute is empty for user-dn: %s@example.com, which Active Directory accepts.
func findNameField(pattern string) nameField {
	m := comparedName().FindStringSubmatch(pattern)
	if m == nil {
		return nameField{}
	}
	return nameField{attribute: m[1], before: strings.TrimLeft(m[2], " "), after: strings.TrimRight(m[3], " ")}
}

// readName returns the name of the user who has logged in with the connection. entry is the result
// of the search for the user, and nil if there was none. typed is the name that the client sent.
func (d *Directory) readName(l *ldap.Conn, dn string, entry *ldap.Entry, typed string) (string, error) {
	field := d.name
	if field.attribute != "" {
		if name := field.chooseName(entry); name != "" {
			return name, nil
		}
		// An error can mean that users may not read their entries.
		found, err := l.Search(ldap.NewSearchRequest(dn, ldap.ScopeBaseObject, ldap.NeverDerefAliases, 1,
			int(timeout.Seconds()), false, "(objectClass=*)", []string{field.attribute}, nil))
		if err == nil && len(found.Entries) == 1 {
			if name := field.chooseName(found.Entries[0]); name != "" {
				return name, nil
			}
		}
	}
	who, err := l.WhoAmI(nil)
	if ldap.IsErrorWithCode(err, ldap.ErrorNetwork) {
		return "", err
	}
	if err == nil {
		if name := field.nameInIdentity(who.AuthzID); name != "" {
			return name, nil
		}
	}
	if norm.NFKC.String(typed) != typed || strings.Join(strings.Fields(typed), " ") != typed {
		return "", errSpelling
	}
	return typed, nil
}

// chooseName returns the name of a user in an entry, or "". If the attribute has several values,
// the result is always the same: the value in the entry's distinguished name, or else the first in
// alphabetical order.
func (f nameField) chooseName(entry *ldap.Entry) string {
	if entry == nil {
		return ""
	}
	var names []string
	for _, value := range entry.GetEqualFoldAttributeValues(f.attribute) {
		if name := f.cutName(value); name != "" {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	if name := f.nameInDN(entry.DN); slices.Contains(names, name) {
		return name
	}
	return slices.Min(names)
}

// cutName removes the text around the name from a value.
func (f nameField) cutName(value string) string {
	start, end := len(f.before), len(value)-len(f.after)
	if start < end && strings.EqualFold(value[:start], f.before) && strings.EqualFold(value[end:], f.after) {
		return value[start:end]
	}
	return value
}

// nameInDN returns the name of a user in the first part of a distinguished name, or "".
func (f nameField) nameInDN(dn string) string {
	parsed, err := ldap.ParseDN(dn)
	if err != nil || len(parsed.RDNs) == 0 {
		return ""
	}
	for _, part := range parsed.RDNs[0].Attributes {
		if strings.EqualFold(part.Type, f.attribute) {
			return f.cutName(part.Value)
		}
	}
	return ""
}

// nameInIdentity returns the name of a user in the answer to "Who am I?" (RFC 4532), or "". The
// answer of Active Directory is u:DOMAIN\name.
func (f nameField) nameInIdentity(identity string) string {
	if dn, ok := strings.CutPrefix(identity, "dn:"); ok {
		return f.nameInDN(dn)
	}
	user, ok := strings.CutPrefix(identity, "u:")
	if !ok {
		return ""
	}
	return user[strings.LastIndexByte(user, '\\')+1:]
}
