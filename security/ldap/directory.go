package ldap

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// ErrPassword reports a wrong name or password.
var ErrPassword = errors.New("invalid username or password")

// timeout is how long the directory may take to accept a connection, and for each answer.
const timeout = 5 * time.Second

// Config says where the users are. Either UserDN or Base is set.
type Config struct {
	// URL is ldaps://host:port, or ldap://host:port. The second kind of connection begins without TLS,
	// and changes to TLS before it carries a password.
	URL string
	// TLS returns the configuration for the directory.
	TLS func(host string) *tls.Config
	// UserDN is the distinguished name of a user, with %s for the login name:
	// uid=%s,ou=people,dc=example,dc=com.
	UserDN string
	// Base is where to search for users by Filter, which has %s for the login name: (uid=%s).
	Base, Filter string
	// BindDN and BindPassword log in for the search. They may be empty.
	BindDN, BindPassword string
	// GroupAttribute is the attribute of a user that lists groups, such as memberOf; empty if
	// groups are not needed.
	GroupAttribute string
}

// Directory checks passwords. It is safe for concurrent use.
type Directory struct {
	config Config
	host   string
	name   nameField
}

// Open checks the configuration. It opens no connection yet.
func Open(c Config) (*Directory, error) {
	u, err := url.Parse(c.URL)
	if err != nil || u.Scheme != "ldap" && u.Scheme != "ldaps" || u.Hostname() == "" || u.User != nil {
		return nil, errors.New("url must have the form ldaps://host:port or ldap://host:port")
	}
	switch {
	case c.Base != "" && c.UserDN != "":
		return nil, errors.New("user-dn and base are both set: remove one")
	case c.Base == "" && strings.Count(c.UserDN, "%s") != 1:
		return nil, errors.New("user-dn must contain %s once, as a placeholder for the " +
			"username: uid=%s,ou=people,dc=example,dc=com")
	case c.Base != "" && !strings.Contains(c.Filter, "%s"):
		return nil, errors.New("filter must contain %s as a placeholder for the username: (uid=%s)")
	}
	if c.GroupAttribute != "" && c.Base == "" && !strings.Contains(c.UserDN, "=") {
		return nil, errors.New("group-attribute needs base and filter: user-dn is not the name of an entry")
	}
	if c.Base != "" {
		if _, err := ldap.CompileFilter(strings.ReplaceAll(c.Filter, "%s", "x")); err != nil {
			return nil, fmt.Errorf("filter: %w", err)
		}
	}
	pattern := c.UserDN
	if c.Base != "" {
		pattern = c.Filter
	}
	return &Directory{c, u.Hostname(), findNameField(pattern)}, nil
}

// Check returns the user with a name and a password, as the directory spells the user's name. The
// error is ErrPassword if there is no such user, and another error if the directory does not
// answer.
func (d *Directory) Check(name, password string) (user string, err error) {
	user, _, err = d.CheckGroups(name, password)
	return user, err
}

// CheckGroups is like Check. It also returns the groups of the user, as GroupAttribute lists them.
func (d *Directory) CheckGroups(name, password string) (user string, groups []string, err error) {
	if name == "" || password == "" { // a directory accepts an empty password as no login at all
		return "", nil, ErrPassword
	}
	l, err := d.connect()
	if err != nil {
		return "", nil, fmt.Errorf("LDAP server %s: %w", d.config.URL, err)
	}
	defer l.Close()
	dn, entry, err := d.find(l, name)
	if err == nil {
		err = l.Bind(dn, password)
	}
	if err == nil {
		user, err = d.readName(l, dn, entry, name)
	}
	if err == nil {
		groups, err = d.readGroups(l, dn, entry)
	}
	switch {
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultInvalidCredentials, ldap.LDAPResultNoSuchObject,
		ldap.LDAPResultInvalidDNSyntax):
		return "", nil, ErrPassword
	case err != nil && !errors.Is(err, ErrPassword):
		return "", nil, fmt.Errorf("LDAP server %s: %w", d.config.URL, err)
	}
	return user, groups, err
}

// readGroups returns the groups of the user who has logged in with the connection. entry is the
// result of the search for the user, and nil if there was none. An entry that cannot be read is an
// error, so that nobody avoids the rules for a group.
func (d *Directory) readGroups(l *ldap.Conn, dn string, entry *ldap.Entry) ([]string, error) {
	attribute := d.config.GroupAttribute
	if attribute == "" {
		return nil, nil
	}
	if entry == nil {
		found, err := l.Search(ldap.NewSearchRequest(dn, ldap.ScopeBaseObject, ldap.NeverDerefAliases, 1,
			int(timeout.Seconds()), false, "(objectClass=*)", []string{attribute}, nil))
		if err != nil || len(found.Entries) != 1 {
			return nil, fmt.Errorf("the groups of a user cannot be read: %v", err)
		}
		entry = found.Entries[0]
	}
	return entry.GetEqualFoldAttributeValues(attribute), nil
}

// connect opens a connection with TLS.
func (d *Directory) connect() (*ldap.Conn, error) {
	secure := d.config.TLS(d.host)
	l, err := ldap.DialURL(d.config.URL, ldap.DialWithTLSConfig(secure),
		ldap.DialWithDialer(&net.Dialer{Timeout: timeout}))
	if err != nil {
		return nil, err
	}
	l.SetTimeout(timeout)
	if strings.HasPrefix(d.config.URL, "ldap:") {
		if err := l.StartTLS(secure); err != nil {
			l.Close()
			return nil, err
		}
	}
	return l, nil
}

// find returns the distinguished name of a user, and the entry if it searches for the user.
func (d *Directory) find(l *ldap.Conn, name string) (dn string, entry *ldap.Entry, err error) {
	if d.config.Base == "" {
		return strings.Replace(d.config.UserDN, "%s", ldap.EscapeDN(name), 1), nil, nil
	}
	if d.config.BindDN != "" {
		if err := l.Bind(d.config.BindDN, d.config.BindPassword); err != nil {
			//nolint:errorlint // a wrapped cause could be taken for the user's wrong password
			return "", nil, fmt.Errorf("the bind for the search (bind-dn) failed: %v", err)
		}
	}
	filter := strings.ReplaceAll(d.config.Filter, "%s", ldap.EscapeFilter(name))
	var attributes []string
	for _, a := range []string{d.name.attribute, d.config.GroupAttribute} {
		if a != "" {
			attributes = append(attributes, a)
		}
	}
	if len(attributes) == 0 {
		attributes = []string{"1.1"} // no attributes
	}
	found, err := l.Search(ldap.NewSearchRequest(d.config.Base, ldap.ScopeWholeSubtree, ldap.NeverDerefAliases, 2,
		int(timeout/time.Second), false, filter, attributes, nil))
	if err != nil {
		return "", nil, fmt.Errorf("the search for a user failed: %v", err)
	}
	if len(found.Entries) != 1 { // with two, the password could belong to either
		return "", nil, ErrPassword
	}
	return found.Entries[0].DN, found.Entries[0], nil
}
