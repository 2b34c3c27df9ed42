package realm

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// openUsers writes a file with users, and the login configuration file that names it.
func openUsers(t *testing.T, users string, roles ...string) (r *Realm, file string, err error) {
	t.Helper()
	dir := t.TempDir()
	file = filepath.Join(dir, "users.properties")
	login := filepath.Join(dir, "jaas.conf")
	section := "Registry {\n  org.eclipse.jetty.jaas.spi.PropertyFileLoginModule required\n" +
		"  file=\"" + file + "\"\n  debug=\"false\";\n};\n"
	for name, text := range map[string]string{file: users, login: section} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r, err = Open(login, "Registry", roles, slog.New(slog.DiscardHandler))
	return r, file, err
}

// TestPasswords logs in with the forms of passwords that Jetty's tool prints for "password".
func TestPasswords(t *testing.T) {
	r, file, err := openUsers(t, `
plain: password,admin
equals=password
obfuscated: OBF:1v2j1uum1xtv1zej1zer1xtn1uvk1v1v, admin , other
hashed: MD5:5f4dcc3b5aa765d61d8327deb882cf99
wide: OBF:U6c8gU6pwg
`)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"plain", "equals", "obfuscated", "hashed"} {
		if !r.Allows(name, "password") || r.Allows(name, "Password") || r.Allows(name, "") {
			t.Errorf("%s: the right password must be valid, and no other", name)
		}
	}
	if r.Allows("nobody", "") || r.Allows("nobody", "password") {
		t.Error("an unknown user can log in")
	}
	if err := os.WriteFile(file, []byte("new: longer-than-before\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !r.Allows("new", "longer-than-before") || r.Allows("plain", "password") {
		t.Error("the changed file has no effect")
	}
	if err := os.WriteFile(file, []byte("bad: CRYPT:x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if !r.Allows("new", "longer-than-before") {
		t.Error("a file with a mistake has removed the users")
	}
}

func TestRoles(t *testing.T) {
	r, _, err := openUsers(t, "ada: a,admin,other\nbob: b,other\ncyd: c\n", "admin", "developer")
	if err != nil {
		t.Fatal(err)
	}
	if !r.Allows("ada", "a") || r.Allows("bob", "b") || r.Allows("cyd", "c") {
		t.Error("only ada has one of the roles")
	}
}

func TestMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"ada: CRYPT:adpexzg3FUZAk": "user ada: passwords in the form CRYPT:... are not supported",
		"ada: MD5:12":              "32",
		"ada: OBF:1v":              "incomplete",
		"ada:":                     "the password is empty",
	} {
		if _, _, err := openUsers(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
	login := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(login, []byte("Other { com.example.LoginModule required; };"),
		0o600); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct{ file, name, want string }{
		{login, "", "authentication.realm is not set"},
		{"", "Other", "SCHEMA_REGISTRY_OPTS"},
		{login, "Registry", "has no section Registry"},
		{login, "Other", "PropertyFileLoginModule"},
		{login + ".missing", "Other", "no such file"},
	} {
		if _, err := Open(x.file, x.name, nil, nil); err == nil ||
			!strings.Contains(err.Error(), x.want) {
			t.Errorf("%s %s: got %v, want %s", x.file, x.name, err, x.want)
		}
	}
}
