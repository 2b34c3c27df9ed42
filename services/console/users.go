package console

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"weir/client"
)

type userRow struct{ Name, Mechanisms string }

type usersPage struct {
	form
	Nodes    []string // the users as which the brokers log in to each other
	Rows     []userRow
	Headings []heading
}

var userColumns = []column[userRow]{
	textColumn("name", "User", func(u *userRow) string { return u.Name }),
	textColumn("mechanisms", "SASL mechanisms", func(u *userRow) string { return u.Mechanisms }),
}

func (s *Console) users(k *cluster, r *http.Request, f form) (*page, error) {
	all, err := k.DescribeCredentials(r.Context(), nil)
	if err != nil {
		return nil, err
	}
	p := &usersPage{form: f, Nodes: k.NodeUsers(r.Context())}
	for _, credentials := range all {
		var names []string
		for _, c := range credentials.Credentials {
			name, _, _ := strings.Cut(c, "=")
			names = append(names, name)
		}
		p.Rows = append(p.Rows, userRow{credentials.Name, strings.Join(names, ", ")})
	}
	slices.SortFunc(p.Rows, func(a, b userRow) int { return strings.Compare(a.Name, b.Name) })
	p.Headings = sortRows(r, "sort", p.Rows, userColumns)
	shown := &page{Template: "users", Title: "Users", Section: "users", Data: p}
	// The notice names only a user of the list, so that an address cannot bring text of its own.
	changed := r.URL.Query().Get("of")
	known := slices.ContainsFunc(p.Rows, func(row userRow) bool { return row.Name == changed })
	if known && r.URL.Query().Get("done") == "user" {
		shown.Notice = "The password of " + safe(changed) + " was set."
	}
	return shown, nil
}

func (s *Console) confirmUserDeletion(k *cluster, r *http.Request) (*page, error) {
	list, err := s.users(k, r, form{})
	if err != nil {
		return nil, err
	}
	for _, u := range list.Data.(*usersPage).Rows {
		if u.Name == r.URL.Query().Get("name") {
			q := &question{Text: "Delete user " + safe(u.Name) + "?",
				Details: []string{"Its clients can no longer authenticate with " + u.Mechanisms + ". Its ACLs and quotas remain."},
				Confirm: confirmation{Action: "/users", Button: "Delete the user", Danger: true, Cancel: "/users",
					Fields: url.Values{"name": {u.Name}, "mechanisms": {u.Mechanisms}}}}
			return q.page("users"), nil
		}
	}
	return nil, notFound("This user does not exist.")
}

// scramIterations is Kafka's default.
const scramIterations = 4096

func (s *Console) deleteUser(k *cluster, r *http.Request) (string, error) {
	for m := range strings.SplitSeq(r.PostFormValue("mechanisms"), ", ") {
		if err := k.AlterCredentials(r.Context(), r.PostFormValue("name"), nil, []string{m}); err != nil {
			return "", err
		}
	}
	return "/users?done=removed", nil
}

// passwordPage adds a user, or replaces the password of one.
type passwordPage struct {
	form
	Nodes   []string // see usersPage
	Name    string
	Replace bool // the user exists
}

func (s *Console) showPassword(k *cluster, r *http.Request, f form) (*page, error) {
	p := &passwordPage{form: f, Name: r.URL.Query().Get("name")}
	if f.Values != nil {
		p.Name = f.Value("name")
	}
	var err error
	if p.Replace, err = k.hasPassword(r, p.Name); err != nil {
		return nil, err
	}
	title := "New user"
	if p.Replace {
		title = "New password"
		p.Nodes = k.NodeUsers(r.Context())
	}
	return &page{Template: "password", Title: title, Section: "users", Data: p}, nil
}

func (c *cluster) hasPassword(r *http.Request, name string) (bool, error) {
	if name == "" {
		return false, nil
	}
	all, err := c.DescribeCredentials(r.Context(), nil)
	for _, credentials := range all {
		if credentials.Name == name {
			return true, err
		}
	}
	return false, err
}

// setPassword sets the password of a user. The form must say that it replaces one, because clients
// that use the old password can no longer log in.
func (s *Console) setPassword(k *cluster, r *http.Request) (string, error) {
	name := r.PostFormValue("name")
	password := r.PostFormValue("password")
	if name == "" || password == "" {
		return "", invalid("Enter a user name and a password.")
	}
	if r.PostFormValue("replace") == "" {
		// A user who may not see others can still set passwords.
		if exists, err := k.hasPassword(r, name); exists {
			return "", invalid("User %s already exists. Its password was not changed.", safe(name))
		} else if err != nil && !client.IsDenied(err) {
			return "", err
		}
	}
	secret := client.Password{Text: password, Iterations: scramIterations}
	// Kafka takes one change of a user in a request.
	for _, m := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
		if err := k.AlterCredentials(r.Context(), name, map[string]client.Password{m: secret}, nil); err != nil {
			return "", err
		}
	}
	return "/users?" + url.Values{"done": {"user"}, "of": {name}}.Encode(), nil
}
