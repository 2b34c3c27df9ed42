package realm

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"weir/security/jaas"
)

// The login module that reads users from a file, by its names in old and new versions of Jetty.
var fileModules = []string{
	"org.eclipse.jetty.jaas.spi.PropertyFileLoginModule",
	"org.eclipse.jetty.security.jaas.spi.PropertyFileLoginModule",
	"org.eclipse.jetty.plus.jaas.spi.PropertyFileLoginModule",
}

// Realm has the users of a file. It reads the file again when it has changed.
type Realm struct {
	path  string
	roles []string // a user needs one of them; empty stands for all users
	log   *slog.Logger

	mu    sync.Mutex
	read  time.Time // the time of the last change that was read
	size  int64
	users map[string]user
}

// Open reads the users of a realm. The JAAS login configuration file has a section with the name of
// the realm, and this section names the file with the users.
func Open(loginFile, name string, roles []string, log *slog.Logger) (*Realm, error) {
	if name == "" {
		return nil, fmt.Errorf("authentication.realm is not set: specify the section of the JAAS configuration file " +
			"that has the users")
	}
	if loginFile == "" {
		return nil, fmt.Errorf("authentication.method=BASIC requires a JAAS configuration file: specify it with " +
			"-Djava.security.auth.login.config=FILE in the variable SCHEMA_REGISTRY_OPTS, or KAFKAREST_OPTS for the REST proxy")
	}
	text, err := os.ReadFile(loginFile)
	if err != nil {
		return nil, err
	}
	file, err := jaas.ParseFile(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", loginFile, err)
	}
	modules, err := file.Section(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", loginFile, err)
	}
	if len(modules) != 1 || !slices.Contains(fileModules, modules[0].Name) {
		return nil, fmt.Errorf("%s: the section %s must have one login module, %s: Weir cannot load "+
			"other Java classes", loginFile, name, fileModules[0])
	}
	r := &Realm{path: modules[0].Options["file"], roles: roles, log: log}
	if r.path == "" {
		return nil, fmt.Errorf("%s: the login module of %s needs the option file, which specifies the "+
			"password file", loginFile, name)
	}
	return r, r.reload()
}

// reload reads the file if it has changed.
func (r *Realm) reload() error {
	info, err := os.Stat(r.path)
	if err != nil {
		return err
	}
	if r.users != nil && info.ModTime().Equal(r.read) && info.Size() == r.size {
		return nil
	}
	text, err := os.ReadFile(r.path)
	if err != nil {
		return err
	}
	users, err := parseUsers(r.path, text)
	if err != nil {
		return err
	}
	r.users = users
	r.read = info.ModTime()
	r.size = info.Size()
	return nil
}

// Allows reports whether a password is right, and the user has one of the roles.
func (r *Realm) Allows(name, password string) bool {
	r.mu.Lock()
	if err := r.reload(); err != nil {
		r.log.Warn("cannot read the password file; the previous users remain valid", "error",
			err.Error())
	}
	user, known := r.users[name]
	r.mu.Unlock()
	right := user.password.matches(password) && known
	return right && (len(r.roles) == 0 || slices.ContainsFunc(r.roles, func(role string) bool {
		return slices.Contains(user.roles, role)
	}))
}
