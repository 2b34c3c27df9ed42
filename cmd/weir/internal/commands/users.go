package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/client"
	"weir/internal/text/quantity"
)

// ShowUsers prints all users, or the user that the arguments name, as ShowTopics does for topics.
func (s *Session) ShowUsers(ctx context.Context, args []string) error {
	all, err := s.listUsers(ctx)
	if err != nil {
		return err
	}
	name, err := pickName(args, func(name string) bool { return client.FindUser(all, name) != nil })
	if err != nil {
		return err
	}
	if name != "" {
		return s.showUser(ctx, all, name)
	}
	t := table{title: s.Server + ": " + quantity.Of(len(all), "user") + " with a password", values: all,
		columns: []string{"USER", "LOGS IN WITH"}, empty: "To add a user, run: " + s.commandLine("users", "add", "alice")}
	if slices.ContainsFunc(all, func(u client.User) bool { return u.Brokers || u.Config != "" }) {
		t.columns = append(t.columns, "NOTE")
	}
	for _, u := range all {
		row := []string{u.Name, strings.Join(u.Mechanisms, ", ")}
		if u.Brokers {
			row = append(row, "the brokers log in to each other as this user")
		} else if u.Config != "" {
			row = append(row, "configured in "+u.Config)
		}
		t.rows = append(t.rows, row)
	}
	return s.print(t)
}

// listUsers returns all users by name.
func (s *Session) listUsers(ctx context.Context) ([]client.User, error) {
	all, err := s.Users(ctx)
	if err != nil {
		return nil, s.explainRefusal(err, "Describe")
	}
	return all, nil
}

// showUser prints what a user may do. Users without a password can have ACLs too: they log in with
// a certificate, for example.
func (s *Session) showUser(ctx context.Context, all []client.User, name string) error {
	acls, err := s.listACLs(ctx, client.ACLResource{Type: anyType, Pattern: anyPattern})
	unchecked := errors.Is(err, errUnchecked)
	if err != nil && !unchecked {
		return err
	}
	acls = slices.DeleteFunc(acls, func(a aclRow) bool { return a.Principal != principal(name) })
	found := client.FindUser(all, name)
	if found == nil && len(acls) == 0 {
		return s.noUser(name)
	}
	login := "no password"
	values := map[string]any{"name": name, "mechanisms": []string{}, "acls": acls}
	if found != nil {
		login = "authenticates with " + strings.Join(found.Mechanisms, ", ")
		values["mechanisms"] = found.Mechanisms
	}
	t := aclTable(fmt.Sprintf("%s: user %s, %s, %s", s.Server, name, login, quantity.Of(len(acls), "ACL")), acls)
	t.values = values
	t.empty = "To grant the user a permission, run: " + s.commandLine("acls", "allow", name, "read", "--topic", "orders")
	if unchecked {
		t.empty = "Note: " + errUnchecked.Error()
	}
	return s.print(t)
}

func (s *Session) noUser(name string) error {
	return fmt.Errorf("user %s does not exist at %s: %s lists the users, and %s adds it", name, s.Server,
		s.commandLine("users"), s.commandLine("users", "add", name))
}

// scramIterations is Kafka's default.
const scramIterations = 4096

// SetPassword adds a user. If replace is set, it changes the password of an existing user instead.
func (s *Session) SetPassword(ctx context.Context, name string, replace bool, from Secret) error {
	all, err := s.listUsers(ctx)
	if err != nil {
		return err
	}
	found := client.FindUser(all, name)
	switch {
	case name == "":
		return errors.New("the user name must not be empty")
	case found == nil && replace:
		return s.noUser(name)
	case found != nil && !replace:
		return fmt.Errorf("user %s already exists at %s: %s changes the password", name,
			s.Server, s.commandLine("users", "set-password", name))
	}
	if s.DryRun {
		if err := s.checkAlterCluster(ctx); err != nil {
			return err
		}
		if from.File != "" {
			if _, err := from.read(ctx, s.Streams, name); err != nil {
				return err
			}
		}
		return s.done(s.markDryRun(map[string]any{"changed": name}), "%s: password of user %s would be changed",
			s.Server, name)
	}
	text, err := from.read(ctx, s.Streams, name)
	if err != nil {
		return err
	}
	mechanisms := []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}
	for i, m := range mechanisms { // Kafka takes one change of a user in a request
		set := map[string]client.Password{m: {Text: text, Iterations: scramIterations}}
		if err := s.AlterCredentials(ctx, name, set, nil); err != nil && i > 0 {
			return fmt.Errorf("the password of user %s was set for %s, but not for %s: %w", name, mechanisms[0], m,
				s.explainRefusal(err, "Alter"))
		} else if err != nil {
			return s.explainRefusal(err, "Alter")
		}
	}
	if found != nil && found.Brokers {
		fmt.Fprintf(s.Err, "Note: the brokers authenticate to each other as user %s. Running brokers are not "+
			"affected. Before you restart a broker, change the password in its sasl.jaas.config too.\n", name)
	}
	if !replace {
		return s.done(map[string]any{"added": name, "mechanisms": mechanisms}, "%s: user %s added", s.Server, name)
	}
	return s.done(map[string]any{"changed": name, "mechanisms": mechanisms}, "%s: password of user %s changed",
		s.Server, name)
}

// DeleteUsers deletes the passwords of users. With DryRun, it only says which ones exist.
func (s *Session) DeleteUsers(ctx context.Context, names []string) error {
	return s.checkFirst(ctx, names, (*Session).deleteUsers)
}

func (s *Session) deleteUsers(ctx context.Context, names []string) error {
	all, err := s.listUsers(ctx)
	if err != nil {
		return err
	}
	if s.DryRun {
		if err := s.checkAlterCluster(ctx); err != nil {
			return err
		}
	}
	var failed []error
	for _, name := range names {
		found := client.FindUser(all, name)
		if found == nil {
			failed = append(failed, s.noUser(name))
			continue
		}
		if err := found.CheckDeletion(); err != nil {
			failed = append(failed, err)
			continue
		}
		if !s.DryRun {
			if err := s.AlterCredentials(ctx, name, nil, found.Mechanisms[:1]); err != nil {
				failed = append(failed, fmt.Errorf("cannot delete user %s: %w", name,
					s.explainRefusal(err, "Alter")))
				continue
			}
			before := len(failed)
			for _, m := range found.Mechanisms[1:] {
				if err := s.AlterCredentials(ctx, name, nil, []string{m}); err != nil {
					failed = append(failed, fmt.Errorf("user %s can still authenticate with %s: %w", name, m, err))
				}
			}
			if len(failed) > before {
				continue
			}
		}
		if err := s.done(s.markDryRun(map[string]any{"deleted": name}), "%s: user %s %s", s.Server, name,
			s.did("deleted")); err != nil {
			return err
		}
	}
	return errors.Join(failed...)
}

// UserNames returns the names of all users that begin with a prefix, for completion.
func (s *Session) UserNames(ctx context.Context, prefix string) (names []string) {
	all, _ := s.listUsers(ctx)
	for _, u := range all {
		if strings.HasPrefix(u.Name, prefix) {
			names = append(names, u.Name)
		}
	}
	return names
}
