package console

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/protocol"
	"weir/security/acl"
)

type aclRow struct{ Permission, Principal, Host, Operation, Resource, Name, Pattern string }

// fields identify the ACL in a form or a query.
func (a aclRow) fields() url.Values {
	return url.Values{"permission": {a.Permission}, "principal": {a.Principal}, "host": {a.Host},
		"operation": {a.Operation}, "resource": {a.Resource}, "name": {a.Name}, "pattern": {a.Pattern}}
}

// DeleteLink returns the address of the page that asks whether to delete the ACL.
func (a aclRow) DeleteLink() string { return "/acls/delete?" + a.fields().Encode() }

type aclsPage struct {
	form
	Rows       []aclRow
	Headings   []heading
	Off        bool // the cluster has no authorizer
	Resources  []string
	Operations []string
}

var aclColumns = []column[aclRow]{
	textColumn("name", "Principal", func(a *aclRow) string { return a.Principal }),
	textColumn("rule", "Permission", func(a *aclRow) string { return a.Permission + " " + a.Operation }),
	textColumn("resource", "Resource", func(a *aclRow) string { return a.Resource + " " + a.Name }),
	textColumn("host", "Host", func(a *aclRow) string { return a.Host }),
}

var (
	aclResources  = []string{"topic", "group", "cluster", "transactional_id", "delegation_token", "user"}
	aclOperations = []string{"all", "read", "write", "create", "delete", "alter", "describe", "cluster_action",
		"describe_configs", "alter_configs", "idempotent_write"}
)

func (s *Console) acls(k *cluster, r *http.Request, f form) (*page, error) {
	p := &aclsPage{form: f, Resources: aclResources, Operations: aclOperations}
	all, err := k.DescribeACLs(r.Context(),
		client.ACLResource{Type: kmsg.ACLResourceTypeAny, Pattern: kmsg.ACLResourcePatternTypeAny})
	if client.Is(err, protocol.SecurityDisabled) {
		p.Off = true
		err = nil
	}
	if err != nil {
		return nil, err
	}
	for _, a := range all {
		p.Rows = append(p.Rows, aclRow{
			Permission: strings.ToLower(a.Entry.Permission.String()),
			Principal:  a.Entry.Principal,
			Host:       a.Entry.Host,
			Operation:  strings.ToLower(client.OperationName(a.Entry.Operation)),
			Resource:   strings.ToLower(a.Resource.Type.String()),
			Name:       *a.Resource.Name,
			Pattern:    strings.ToLower(a.Resource.Pattern.String()),
		})
	}
	slices.SortFunc(p.Rows, func(a, b aclRow) int {
		return strings.Compare(a.Principal+"\x00"+a.Resource+a.Name+"\x00"+a.Operation, b.Principal+"\x00"+
			b.Resource+b.Name+"\x00"+b.Operation)
	})
	p.Headings = sortRows(r, "sort", p.Rows, aclColumns)
	return &page{Template: "acls", Title: "ACLs", Section: "acls", Data: p}, nil
}

func (s *Console) confirmACLDeletion(k *cluster, r *http.Request) (*page, error) {
	list, err := s.acls(k, r, form{})
	if err != nil {
		return nil, err
	}
	query := r.URL.Query()
	for _, a := range list.Data.(*aclsPage).Rows {
		if fields := a.fields(); maps.EqualFunc(fields, query, slices.Equal) {
			fields.Set("action", "delete")
			q := &question{Text: "Delete this ACL?",
				Details: []string{fmt.Sprintf("%s: %s %s on %s %s (%s), from host %s", safe(a.Principal), a.Permission,
					a.Operation, a.Resource, safe(a.Name), a.Pattern, safe(a.Host))},
				Confirm: confirmation{Action: "/acls", Fields: fields, Button: "Delete the ACL", Danger: true, Cancel: "/acls"}}
			return q.page("acls"), nil
		}
	}
	return nil, notFound("This ACL does not exist.")
}

func (s *Console) changeACL(k *cluster, r *http.Request) (string, error) {
	kind, err := kmsg.ParseACLResourceType(r.PostFormValue("resource"))
	if err != nil {
		return "", invalid("Choose a resource type.")
	}
	pattern, err := kmsg.ParseACLResourcePatternType(r.PostFormValue("pattern"))
	if err != nil {
		return "", invalid("Choose a pattern type.")
	}
	permission, err := kmsg.ParseACLPermissionType(r.PostFormValue("permission"))
	if err != nil {
		return "", invalid("Choose allow or deny.")
	}
	name := nameField(r, "name")
	principal := nameField(r, "principal")
	host := nameField(r, "host")
	if kind == kmsg.ACLResourceTypeCluster {
		name = acl.ClusterName
	}
	if name == "" || principal == "" {
		return "", invalid("Enter a principal and a resource name. The name * matches all.")
	}
	if !strings.Contains(principal, ":") {
		principal = "User:" + principal
	}
	if host == "" {
		host = "*"
	}
	resource := client.ACLResource{Type: kind, Name: &name, Pattern: pattern}
	entry := client.ACLEntry{Principal: principal, Host: host,
		Operation: client.ParseOperation(strings.ToUpper(r.PostFormValue("operation"))), Permission: permission}
	before, unknown := k.DescribeACLs(r.Context(), resource) // only for the notice
	existed := slices.ContainsFunc(before, func(a client.ACL) bool { return a.Entry == entry })
	if r.PostFormValue("action") == "delete" {
		return "/acls?done=" + doneUnless(unknown == nil && !existed, "unacl"),
			k.DeleteACLs(r.Context(), resource, []client.ACLEntry{entry})
	}
	if err := (client.ACL{Resource: resource, Entry: entry}).CheckUseful(); err != nil {
		return "", invalid("Nothing was changed, because %s.", safe(err.Error()))
	}
	return "/acls?done=" + doneUnless(existed, "acl"), k.CreateACLs(r.Context(), resource, []client.ACLEntry{entry})
}
