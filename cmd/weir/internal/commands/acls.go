package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/text/quantity"
)

// aclRow is an ACL, with the words that kafka-acls prints.
type aclRow struct {
	Principal  string `json:"principal"`
	Permission string `json:"permission"`
	Operation  string `json:"operation"`
	Resource   string `json:"resource"`
	Name       string `json:"name"`
	Pattern    string `json:"pattern"`
	Host       string `json:"host"`
}

func newACLRow(r client.ACLResource, e client.ACLEntry) aclRow {
	return aclRow{
		Principal:  e.Principal,
		Permission: e.Permission.String(),
		Operation:  client.OperationName(e.Operation),
		Resource:   r.Type.String(),
		Name:       *r.Name,
		Pattern:    r.Pattern.String(),
		Host:       e.Host,
	}
}

const (
	anyType    = kmsg.ACLResourceTypeAny
	anyPattern = kmsg.ACLResourcePatternTypeAny
)

// principal returns the principal of a user. Other principals than users have a type, as in
// Group:admins.
func principal(user string) string {
	if strings.Contains(user, ":") {
		return user
	}
	return "User:" + user
}

// ShowACLs prints all ACLs, or those of the user that the arguments name. Resources limit them to
// the ACLs that decide about a topic, for example.
func (s *Session) ShowACLs(ctx context.Context, args []string, about Resources) error {
	about.Topics = trimEach(about.Topics)
	if err := about.checkWildcards(); err != nil {
		return err
	}
	resources := about.list(kmsg.ACLResourcePatternTypeMatch)
	if len(resources) == 0 {
		resources = []client.ACLResource{{Type: anyType, Pattern: anyPattern}}
	}
	all, err := s.listACLs(ctx, resources...)
	if err != nil {
		return err
	}
	name, err := pickName(args, func(name string) bool {
		return slices.ContainsFunc(all, func(a aclRow) bool { return a.Principal == principal(name) })
	})
	if err != nil {
		return err
	}
	title := s.Server + ": " + quantity.Of(len(all), "ACL")
	if name != "" {
		all = slices.DeleteFunc(all, func(a aclRow) bool { return a.Principal != principal(name) })
		title = fmt.Sprintf("%s: %s of %s", s.Server, quantity.Of(len(all), "ACL"), principal(name))
	}
	t := aclTable(title, all)
	t.empty = "To add an ACL, run: " + s.commandLine("acls", "allow", cmp.Or(name, "alice"), "read", "--topic", "orders")
	return s.print(t)
}

func aclTable(title string, all []aclRow) table {
	t := table{title: title, values: all,
		columns: []string{"PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "NAME", "PATTERN", "HOST"}}
	for _, a := range all {
		t.rows = append(t.rows, []string{a.Principal, a.Permission, a.Operation, a.Resource, a.Name, a.Pattern, a.Host})
	}
	return t
}

// listACLs returns the ACLs of resources in order.
func (s *Session) listACLs(ctx context.Context, resources ...client.ACLResource) ([]aclRow, error) {
	rows := []aclRow{}
	for _, r := range resources {
		found, err := s.DescribeACLs(ctx, r)
		if err != nil {
			return nil, s.explainRefusal(err, "Describe")
		}
		for _, acl := range found {
			rows = append(rows, newACLRow(acl.Resource, acl.Entry))
		}
	}
	sortACLs(rows)
	return slices.Compact(rows), nil
}

func sortACLs(rows []aclRow) {
	slices.SortFunc(rows, func(a, b aclRow) int {
		return cmp.Or(strings.Compare(a.Principal, b.Principal), strings.Compare(a.Resource, b.Resource),
			strings.Compare(a.Name, b.Name), strings.Compare(a.Pattern, b.Pattern),
			strings.Compare(a.Operation, b.Operation), strings.Compare(a.Permission, b.Permission),
			strings.Compare(a.Host, b.Host))
	})
}

// errUnchecked means that the brokers do not know ACLs.
var errUnchecked = errors.New("authorization is disabled, because the brokers have no authorizer.class.name, so all " +
	"operations are allowed")

// explainRefusal says which permission on the cluster a user lacks for a request. Other errors stay
// as they are.
func (s *Session) explainRefusal(err error, operation string) error {
	e, ok := errors.AsType[*client.Exception](err)
	if !ok {
		return err
	}
	switch int16(e.Code) {
	case kerr.SecurityDisabled.Code:
		return errUnchecked
	case kerr.ClusterAuthorizationFailed.Code:
		return s.lacks(operation + " on the cluster")
	}
	return plain(err)
}

// Principals returns the users that have a password or an ACL and begin with a prefix, for
// completion.
func (s *Session) Principals(ctx context.Context, prefix string) []string {
	names := s.UserNames(ctx, prefix)
	all, _ := s.listACLs(ctx, client.ACLResource{Type: anyType, Pattern: anyPattern})
	for _, a := range all {
		if name := strings.TrimPrefix(a.Principal, "User:"); strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
