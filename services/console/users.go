package console

import (
	"net/http"
	"net/url"
	"strings"

	"weir/client"
)

type usersPage struct {
	form
	Nodes    []string // the users as which the brokers log in to each other
	Rows     []client.User
	Headings []heading
}

var userColumns = []column[client.User]{
	textColumn("name", "User", func(u *client.User) string { return u.Name }),
	textColumn("mechanisms", "SASL mechanisms", func(u *client.User) string { return strings.Join(u.Mechanisms, ", ") }),
}

func (s *Console) users(k *cluster, r *http.Request, f form) (*page, error) {
	all, err := k.Users(r.Context())
	if err != nil {
		return nil, err
	}
	p := &usersPage{form: f, Nodes: k.NodeUsers(r.Context()), Rows: all}
	p.Headings = sortRows(r, "sort", p.Rows, userColumns)
	shown := &page{Template: "users", Title: "Users", Section: "users", Data: p}
	// The notice names only a user of the list, so that an address cannot bring text of its own.
	changed := r.URL.Query().Get("of")
	if client.FindUser(all, changed) != nil && r.URL.Query().Get("done") == "user" {
		shown.Notice = "The password of " + safe(changed) + " was set."
	}
	return shown, nil
}

func (s *Console) confirmUserDeletion(k *cluster, r *http.Request) (*page, error) {
	u, err := k.findUser(r, r.URL.Query().Get("name"))
	if err != nil {
		return nil, err
	}
	if u == nil {
		return nil, notFound("This user does not exist.")
	}
	if err := u.CheckDeletion(); err != nil {
		return nil, invalid("%s", sentence(err.Error()))
	}
	mechanisms := strings.Join(u.Mechanisms, ", ")
	q := &question{Text: "Delete user " + safe(u.Name) + "?",
		Details: []string{"Its clients can no longer authenticate with " + mechanisms + ". Its ACLs and quotas remain."},
		Confirm: confirmation{Action: "/users", Button: "Delete the user", Danger: true, Cancel: "/users",
			Fields: url.Values{"name": {u.Name}, "mechanisms": {mechanisms}, shownField: {mechanisms}}}}
	return q.page("users"), nil
}

// scramIterations is Kafka's default.
const scramIterations = 4096

// checkSameUser fails if a request's page has shown a user who is gone, or who had other mechanisms.
func (c *cluster) checkSameUser(r *http.Request, name string) error {
	if !r.PostForm.Has(shownField) {
		return nil
	}
	u, err := c.findUser(r, name)
	if err != nil {
		return err
	}
	if u == nil {
		return outdated("The user was deleted")
	}
	return checkUnchanged(r, strings.Join(u.Mechanisms, ", "), "The user's SASL mechanisms changed")
}

func (s *Console) deleteUser(k *cluster, r *http.Request) (string, error) {
	name := r.PostFormValue("name")
	if err := k.checkSameUser(r, name); err != nil {
		return "", err
	}
	mechanisms := strings.Split(r.PostFormValue("mechanisms"), ", ")
	for i, m := range mechanisms {
		if err := k.AlterCredentials(r.Context(), name, nil, []string{m}); err != nil {
			return "", failedPartly(r, i, len(mechanisms), "SCRAM credentials were deleted", err)
		}
	}
	return "/users?done=removed", nil
}

// passwordPage adds a user, or replaces the password of one.
type passwordPage struct {
	form
	Nodes   []string // see usersPage
	Name    string
	Replace bool   // the user exists
	Shown   string // see checkSameUser
}

func (s *Console) showPassword(k *cluster, r *http.Request, f form) (*page, error) {
	p := &passwordPage{form: f, Name: r.URL.Query().Get("name")}
	if f.Values != nil {
		p.Name = submittedUser(r)
	}
	u, err := k.findUser(r, p.Name)
	if err != nil {
		return nil, err
	}
	title := "New user"
	if p.Replace = u != nil; p.Replace {
		title, p.Shown = "New password", strings.Join(u.Mechanisms, ", ")
		p.Nodes = k.NodeUsers(r.Context())
	}
	return &page{Template: "password", Title: title, Section: "users", Data: p}, nil
}

// findUser returns nil if no user has the name.
func (c *cluster) findUser(r *http.Request, name string) (*client.User, error) {
	if name == "" {
		return nil, nil
	}
	all, err := c.Users(r.Context())
	return client.FindUser(all, name), err
}

// submittedUser returns the name in the password form. A typed one is trimmed, as in the form for ACLs.
func submittedUser(r *http.Request) string {
	if r.PostFormValue("replace") != "" {
		return r.PostFormValue("name")
	}
	return strings.TrimSpace(r.PostFormValue("name"))
}

// setPassword sets the password of a user. The form must say that it replaces one, because clients
// that use the old password can no longer log in.
func (s *Console) setPassword(k *cluster, r *http.Request) (string, error) {
	name := submittedUser(r)
	password := r.PostFormValue("password")
	if name == "" || password == "" {
		return "", invalid("Enter a user name and a password.")
	}
	if r.PostFormValue("replace") == "" {
		// A user who may not see others can still set passwords.
		if u, err := k.findUser(r, name); u != nil {
			return "", invalid("User %s already exists. Its password was not changed.", safe(name))
		} else if err != nil && !client.IsDenied(err) {
			return "", err
		}
	}
	if err := k.checkSameUser(r, name); err != nil {
		return "", err
	}
	secret := client.Password{Text: password, Iterations: scramIterations}
	// Kafka takes one change of a user in a request.
	mechanisms := []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}
	for i, m := range mechanisms {
		if err := k.AlterCredentials(r.Context(), name, map[string]client.Password{m: secret}, nil); err != nil {
			return "", failedPartly(r, i, len(mechanisms), "SCRAM mechanisms have the new password", err)
		}
	}
	return "/users?" + url.Values{"done": {"user"}, "of": {name}}.Encode(), nil
}
