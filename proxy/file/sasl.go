package file

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/internal/text/lazyregexp"
	"weir/internal/text/textfile"
	"weir/proxy"
	"weir/security"
	"weir/security/ldap"
	saslserver "weir/security/sasl"
)

// loadSASL returns how clients log in at a cluster, which was decoded from n, and the users that it
// lists.
func (f *File) loadSASL(d *decoder, c *cluster, n *yaml.Node) (*proxy.SASL, []security.User) {
	s := c.SASL
	if s == nil {
		return nil, nil
	}
	_, inline := lookup(n, "sasl")
	_, inline = lookup(inline, "users")
	listed, problems := f.readPasswords(s.Users, inline)
	if len(problems) > 0 {
		d.problems = append(d.problems, problems...)
		return nil, nil
	}
	if s.UsersFile != "" {
		fromFile, err := f.readUsers(s.UsersFile)
		if err != nil {
			d.addProblem(lineOf(n, "sasl", "users-file"), "users-file: %v", err)
			return nil, nil
		}
		listed = append(listed, fromFile...)
	}
	return f.openSASL(d, c, n, listed), listed
}

// openSASL returns the mechanisms of a cluster with these users.
func (f *File) openSASL(d *decoder, c *cluster, n *yaml.Node, listed []security.User) *proxy.SASL {
	s := c.SASL
	line := lineOf(n, "sasl")
	if s.Session < 0 {
		d.addProblem(lineOf(n, "sasl", "session"), "sasl: session %s is negative", s.Session)
		return nil
	}
	out := &proxy.SASL{Session: s.Session}
	withPassword, others := splitMechanisms(s)
	if len(others) > 0 || s.SettingsFile != "" {
		var err error
		if out.Mechanisms, err = f.openMechanisms(others, s.SettingsFile, c.GroupsClaim); err != nil {
			d.addProblem(lineOf(n, "sasl", "settings-file"), "sasl: %v", err)
			return nil
		}
	}
	if s.LDAP == nil && len(withPassword) == 0 && len(others) > 0 {
		return out
	}
	if s.LDAP != nil && len(listed) == 0 {
		withPassword = []string{saslserver.Plain}
	}
	checked, err := security.NewUsers(listed, withPassword...)
	switch {
	case err != nil:
		d.addProblem(line, "sasl: %v", err)
	case len(listed) == 0 && s.UsersFile == "" && s.LDAP == nil:
		d.addProblem(line, "sasl: no users are configured: set users or users-file")
	default:
		out.Users = checked
		return f.addDirectory(d, out, s.LDAP, lineOf(n, "sasl", "ldap"))
	}
	return nil
}

// addDirectory lets the users of an LDAP directory log in too. A name in the file is never looked
// up in the directory.
func (f *File) addDirectory(d *decoder, to *proxy.SASL, c *directory, line int) *proxy.SASL {
	if c == nil {
		return to
	}
	ca := f.loadTLS(d, certificates{CA: c.CA}, security.TLSFiles{}, line)
	password, err := f.readPassword("bind-password", "", c.BindPasswordFile, c.BindPasswordEnv)
	if ca == nil || err != nil {
		if err != nil {
			d.addProblem(line, "ldap: %v", err)
		}
		return nil
	}
	people, err := ldap.Open(ldap.Config{URL: c.URL, TLS: ca.Client, UserDN: c.UserDN, Base: c.Base,
		Filter: c.Filter, BindDN: c.BindDN, BindPassword: password, GroupAttribute: c.GroupAttribute})
	if err == nil && !slices.Contains(to.Users.Mechanisms(), saslserver.Plain) {
		err = errors.New("its users need the mechanism PLAIN")
	}
	if err != nil {
		d.addProblem(line, "ldap: %v", err)
		return nil
	}
	if to.Mechanisms == nil {
		to.Mechanisms = map[string]func() saslserver.Exchange{}
	}
	to.Mechanisms[saslserver.Plain] = func() saslserver.Exchange {
		e := &directoryLogin{}
		e.Exchange = saslserver.NewPlain(newPasswordCheck(to.Users, func(name, password string) (string, error) {
			user, groups, err := people.CheckGroups(name, password)
			e.groups = groups
			e.hasUnknownGroups = c.GroupAttribute == ""
			return user, err
		}))
		return e
	}
	return to
}

// directoryLogin is a login that adds the groups in the directory to the user.
type directoryLogin struct {
	saslserver.Exchange
	groups           []string
	hasUnknownGroups bool
}

func (l *directoryLogin) Step(token []byte) (answer []byte, who *saslserver.Identity, err error) {
	answer, who, err = l.Exchange.Step(token)
	if who != nil {
		who.Groups = l.groups
		who.HasUnknownGroups = l.hasUnknownGroups
	}
	return answer, who, err
}

// newPasswordCheck returns a check for the users of the file and those of a directory. A
// user of the directory who has the name of a user in the file cannot log in, whatever the
// spelling.
func newPasswordCheck(users *security.Users, directory saslserver.PasswordCheck) saslserver.PasswordCheck {
	return func(name, password string) (string, error) {
		if users.Knows(name) {
			_, err := users.Login(saslserver.Plain).Step([]byte("\x00" + name + "\x00" + password))
			return name, err
		}
		user, err := directory(name, password)
		if err == nil && users.Knows(user) {
			return "", fmt.Errorf("LDAP resolves %q to %q, but that user is defined in the proxy's configuration",
				name, user)
		}
		return user, err
	}
}

// readUsers reads a file that is a list of users.
func (f *File) readUsers(name string) ([]security.User, error) {
	text, err := f.readFile(name)
	if err != nil {
		return nil, err
	}
	root, problem := onlyDocument(text)
	if problem != nil {
		return nil, problem
	}
	var listed []user
	var d decoder
	d.decode(root, reflect.ValueOf(&listed).Elem())
	if len(d.problems) > 0 {
		return nil, joinProblems(name, d.problems)
	}
	users, problems := f.readPasswords(listed, root)
	return users, joinProblems(name, problems)
}

// readPasswords returns users with their passwords. listed was decoded from n.
func (f *File) readPasswords(listed []user, n *yaml.Node) ([]security.User, []Problem) {
	users := make([]security.User, len(listed))
	var problems []Problem
	for i, u := range listed {
		password, err := f.readPassword("password", u.Password, u.PasswordFile, u.PasswordEnv)
		if err == nil && u.Password != "" && u.PasswordFile != "" {
			err = errors.New("password and password-file are both set: remove one")
		}
		if err != nil {
			problems = append(problems, Problem{n.Content[i].Line, fmt.Sprintf("user %q: %v", u.Name, err)})
		}
		users[i] = security.User{Name: u.Name, Password: password}
	}
	return users, problems
}

// loadCredentials returns the credentials with which the proxy authenticates to the brokers.
func (f *File) loadCredentials(d *decoder, c *credentials, line int) *security.Credentials {
	if c == nil {
		return nil
	}
	password, err := f.readPassword("password", c.Password, c.PasswordFile, c.PasswordEnv)
	if err != nil {
		d.addProblem(line, "%v", err)
		return nil
	}
	return &security.Credentials{Mechanism: c.Mechanism, User: c.User, Password: password}
}

// readPassword returns the password that is stated below a key, or in the file that the key with the
// suffix -file names, or in the environment variable that the key with the suffix -env names.
func (f *File) readPassword(key, stated, file, variable string) (string, error) {
	if variable != "" {
		return readVariable(key, variable, stated != "" || file != "")
	}
	if file == "" {
		if strings.Contains(stated, "${") {
			return "", errVariable(key)
		}
		return stated, nil
	}
	text, err := f.readFile(file)
	if err != nil {
		return "", fmt.Errorf("%s-file: %w", key, err)
	}
	secret, err := textfile.Secret(text)
	if err != nil {
		return "", fmt.Errorf("%s-file: %s: %w", key, file, err)
	}
	return strings.TrimRight(secret, "\r\n"), nil
}

var variableName = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]*$`)

// readVariable returns the secret in an environment variable. hasOther means that another key sets it too.
func readVariable(key, variable string, hasOther bool) (string, error) {
	secret := os.Getenv(variable)
	switch {
	case hasOther:
		return "", fmt.Errorf("%[1]s-env cannot be combined with %[1]s or %[1]s-file: keep one", key)
	case secret != "":
		return secret, nil
	case !variableName().MatchString(variable): // it may be the secret itself
		return "", fmt.Errorf("%s-env: want the name of an environment variable, without $", key)
	}
	return "", fmt.Errorf("%s-env: the environment variable %s is not set, or empty", key, variable)
}
