package commands

import (
	"context"
	"strings"
	"testing"
)

func TestACLs(t *testing.T) {
	sh := startSecured(t)
	add := func(p Permission) string {
		p.Host = "*"
		return sh.try("", func(ctx context.Context, s *Session) error { return s.AddACLs(ctx, p) })
	}
	show := func(about Resources, args ...string) string {
		return sh.try("", func(ctx context.Context, s *Session) error { return s.ShowACLs(ctx, args, about) })
	}
	remove := func(p Permission) string {
		return sh.try("", func(ctx context.Context, s *Session) error { return s.DeleteACLs(ctx, p) })
	}
	const columns = "PRINCIPAL   PERMISSION  OPERATION  RESOURCE  NAME"
	sh.want(show(Resources{}), "SERVER: 0 ACLs\n\nTo add an ACL, run: weir acls allow alice read --topic orders -b SERVER\n")
	sh.want(add(Permission{User: "alice", Operations: []string{"read,write"},
		Resources: Resources{Topics: []string{"orders"}, Groups: []string{"billing"}}}), "SERVER: 3 ACLs added\n\n"+
		columns+"     PATTERN  HOST\nUser:alice  ALLOW       READ       TOPIC     orders   LITERAL  *\n"+
		"User:alice  ALLOW       WRITE      TOPIC     orders   LITERAL  *\n"+
		"User:alice  ALLOW       READ       GROUP     billing  LITERAL  *\n")
	sh.want(add(Permission{User: "User:opal", Operations: []string{"describe-configs", "AlterConfigs"}, Deny: true,
		Resources: Resources{Topics: []string{"ord"}, Prefixed: true}}), "SERVER: 2 ACLs added\n\n"+
		"PRINCIPAL  PERMISSION  OPERATION         RESOURCE  NAME  PATTERN   HOST\n"+
		"User:opal  DENY        DESCRIBE_CONFIGS  TOPIC     ord   PREFIXED  *\n"+
		"User:opal  DENY        ALTER_CONFIGS     TOPIC     ord   PREFIXED  *\n")
	for _, c := range []struct {
		p    Permission
		want string
	}{
		{Permission{User: "a", Operations: []string{"frob"}, Resources: Resources{Cluster: true}}, "unknown operation frob"},
		{Permission{User: "a", Operations: []string{"any"}, Resources: Resources{Cluster: true}}, "unknown operation any"},
		{Permission{User: "a", Operations: []string{"read"}}, "specify a resource"},
		{Permission{User: "a", Operations: []string{"read"}, Resources: Resources{Cluster: true}}, "READ does not apply"},
		{Permission{User: "a", Operations: []string{"read"}, Resources: Resources{Topics: []string{"o-*"}}}, "add --prefixed"},
		{Permission{User: "Group:ops", Operations: []string{"all"}, Resources: Resources{Cluster: true}}, "can never match"},
		{Permission{User: "a", Operations: []string{"read"}, Resources: Resources{Topics: []string{"orders", "a b"}}}, "can never match"},
	} {
		if got := add(c.p); !strings.HasPrefix(got, "error: ") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s, want %s", c.p, got, c.want)
		}
	}
	if got := show(Resources{Topics: []string{"orders"}}); !strings.HasPrefix(got, "SERVER: 4 ACLs\n") {
		t.Errorf("ACLs that decide about topic orders:\n%s", got)
	}
	sh.want(show(Resources{Topics: []string{"orders"}}, "alice"), "SERVER: 2 ACLs of User:alice\n\n"+columns+
		"    PATTERN  HOST\nUser:alice  ALLOW       READ       TOPIC     orders  LITERAL  *\n"+
		"User:alice  ALLOW       WRITE      TOPIC     orders  LITERAL  *\n")
	dry := sh
	dry.DryRun = true
	row := columns + "    PATTERN  HOST\nUser:alice  ALLOW       WRITE      TOPIC     orders  LITERAL  *\n"
	write := Permission{User: "alice", Operations: []string{"write"}}
	sh.want(dry.try("", func(ctx context.Context, s *Session) error { return s.DeleteACLs(ctx, write) }),
		"SERVER: 1 ACL would be deleted\n\n"+row)
	sh.want(remove(write), "SERVER: 1 ACL deleted\n\n"+row)
	sh.want(remove(write), "error: User:alice has no such ACL at SERVER: weir acls alice -b SERVER lists them\n")
	if got := remove(Permission{User: "alice"}); !strings.HasPrefix(got, "SERVER: 2 ACLs deleted\n") {
		t.Errorf("all ACLs of alice:\n%s", got)
	}
	if got := show(Resources{}); !strings.HasPrefix(got, "SERVER: 2 ACLs\n") {
		t.Errorf("the ACLs that should be left:\n%s", got)
	}
}
