package v3

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/audit"
	"weir/services/rest/cluster"
)

type aclResource struct {
	resource
	Cluster    string `json:"cluster_id"`
	Type       string `json:"resource_type"`
	Name       string `json:"resource_name"`
	Pattern    string `json:"pattern_type"`
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Operation  string `json:"operation"`
	Permission string `json:"permission"`
}

// aclFields are an ACL, or a filter for ACLs, in the numbers of Kafka's protocol.
type aclFields struct {
	kind       kmsg.ACLResourceType
	name       string // "" matches any name in a filter, as do the other texts
	pattern    kmsg.ACLResourcePatternType
	principal  string
	host       string
	operation  kmsg.ACLOperation
	permission kmsg.ACLPermissionType
}

// link returns the address of a search for these ACLs.
func (f *aclFields) link(q *request) string {
	var out strings.Builder
	out.WriteString(q.link(q.cluster(), "acls"))
	separator := byte('?')
	for _, p := range [][2]string{
		{"resource_type", f.kind.String()},
		{"resource_name", f.name},
		{"pattern_type", f.pattern.String()},
		{"principal", f.principal},
		{"host", f.host},
		{"operation", f.operation.String()},
		{"permission", f.permission.String()},
	} {
		out.WriteByte(separator)
		out.WriteString(p[0] + "=" + strings.ReplaceAll(url.QueryEscape(p[1]), "%2A", "*"))
		separator = '&'
	}
	return out.String()
}

func (f *aclFields) describe(q *request) *aclResource {
	return &aclResource{
		resource:   resource{"KafkaAcl", metadata{Self: f.link(q)}},
		Cluster:    q.cluster(),
		Type:       f.kind.String(),
		Name:       f.name,
		Pattern:    f.pattern.String(),
		Principal:  f.principal,
		Host:       f.host,
		Operation:  f.operation.String(),
		Permission: f.permission.String(),
	}
}

func describeACLs(q *request, all []*aclFields) []*aclResource {
	slices.SortFunc(all, func(a, b *aclFields) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name),
			cmp.Compare(a.pattern, b.pattern), cmp.Compare(a.principal, b.principal),
			cmp.Compare(a.host, b.host), cmp.Compare(a.operation, b.operation),
			cmp.Compare(a.permission, b.permission))
	})
	out := []*aclResource{}
	for _, f := range all {
		out = append(out, f.describe(q))
	}
	return out
}

func (a *API) searchACLs(q *request) (any, error) {
	f, err := readACLFilter(q, "ANY", "")
	if err != nil {
		return nil, err
	}
	if _, err := a.readCluster(q.Context(), q.cluster()); err != nil {
		return nil, err
	}
	r := kmsg.NewPtrDescribeACLsRequest()
	r.ResourceType, r.ResourceName = f.kind, optional(f.name)
	r.ResourcePatternType = f.pattern
	r.Principal, r.Host = optional(f.principal), optional(f.host)
	r.Operation, r.PermissionType = f.operation, f.permission
	resp, err := r.RequestWith(q.Context(), a.producer.Client)
	if err != nil {
		return nil, err
	}
	if err := cluster.CheckCode(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	var all []*aclFields
	for _, resource := range resp.Resources {
		for _, acl := range resource.ACLs {
			all = append(all, &aclFields{
				kind:       resource.ResourceType,
				name:       resource.ResourceName,
				pattern:    resource.ResourcePatternType,
				principal:  acl.Principal,
				host:       acl.Host,
				operation:  acl.Operation,
				permission: acl.PermissionType,
			})
		}
	}
	return newList("KafkaAclList", f.link(q), describeACLs(q, all)), nil
}

func (a *API) deleteACLs(q *request) (any, error) {
	f, err := readACLFilter(q, "UNKNOWN", "unspecified or ")
	if err != nil {
		return nil, err
	}
	if _, err := a.readCluster(q.Context(), q.cluster()); err != nil {
		return nil, err
	}
	filter := kmsg.NewDeleteACLsRequestFilter()
	filter.ResourceType, filter.ResourceName = f.kind, optional(f.name)
	filter.ResourcePatternType = f.pattern
	filter.Principal, filter.Host = optional(f.principal), optional(f.host)
	filter.Operation, filter.PermissionType = f.operation, f.permission
	r := kmsg.NewPtrDeleteACLsRequest()
	r.Filters = append(r.Filters, filter)
	resp, err := r.RequestWith(q.Context(), a.producer.Client)
	if err != nil {
		return nil, err
	}
	result := resp.Results[0]
	if err := cluster.CheckCode(result.ErrorCode, result.ErrorMessage); err != nil {
		return nil, err
	}
	var all []*aclFields
	for _, acl := range result.MatchingACLs {
		if err := cluster.CheckCode(acl.ErrorCode, acl.ErrorMessage); err != nil {
			return nil, err
		}
		all = append(all, &aclFields{
			kind:       acl.ResourceType,
			name:       acl.ResourceName,
			pattern:    acl.ResourcePatternType,
			principal:  acl.Principal,
			host:       acl.Host,
			operation:  acl.Operation,
			permission: acl.PermissionType,
		})
	}
	return struct {
		Data []*aclResource `json:"data"`
	}{describeACLs(q, all)}, nil
}

func optional(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// readACLFilter reads the parameters of the query. missing is what the absence of a parameter
// means, and UNKNOWN is refused, with a text before that word.
func readACLFilter(q *request, missing, before string) (*aclFields, error) {
	query := q.URL.Query()
	f := &aclFields{
		name:      query.Get("resource_name"),
		principal: query.Get("principal"),
		host:      query.Get("host"),
	}
	for _, p := range []struct {
		name, what string
		parse      func(string) (isUnknown bool, err error)
	}{
		{"resource_type", "ResourceType", parseEnum(&f.kind, kmsg.ParseACLResourceType)},
		{"pattern_type", "PatternType", parseEnum(&f.pattern, kmsg.ParseACLResourcePatternType)},
		{"operation", "Operation", parseEnum(&f.operation, kmsg.ParseACLOperation)},
		{"permission", "Permission", parseEnum(&f.permission, kmsg.ParseACLPermissionType)},
	} {
		text := cmp.Or(query.Get(p.name), missing)
		isUnknown, err := p.parse(text)
		switch {
		case err != nil:
			return nil, notFound("The valid values for %s do not include '%s'", p.what, text)
		case isUnknown:
			return nil, badRequest("%s cannot be %sUNKNOWN", p.name, before)
		}
	}
	return f, nil
}

// parseEnum returns a function that parses the name of a value of one of Kafka's enumerations, in
// which 0 stands for an unknown value.
func parseEnum[E ~int8](into *E, parse func(string) (E, error)) func(string) (bool, error) {
	return func(text string) (bool, error) {
		if strings.EqualFold(text, "UNKNOWN") {
			return true, nil
		}
		value, err := parse(text)
		*into = value
		return false, err
	}
}

// newACL is an ACL in the body of a request.
type newACL struct {
	Type       string  `json:"resource_type"`
	Name       *string `json:"resource_name"`
	Pattern    string  `json:"pattern_type"`
	Principal  *string `json:"principal"`
	Host       *string `json:"host"`
	Operation  string  `json:"operation"`
	Permission string  `json:"permission"`
}

func (a *API) createACL(q *request) (any, error) {
	var body newACL
	if err := q.readBody(&body, invalidPayload("Null input provided. Data is required.")); err != nil {
		return nil, err
	}
	f, err := body.check()
	if err != nil {
		return nil, err
	}
	if err := a.createACLs(q, []*aclFields{f}); err != nil {
		return nil, err
	}
	return &reply{status: http.StatusCreated, location: f.link(q)}, nil
}

func (a *API) createACLBatch(q *request) (any, error) {
	var body struct {
		Data []newACL `json:"data"`
	}
	if err := q.readBody(&body, invalidPayload("Null input provided. Data is required.")); err != nil {
		return nil, err
	}
	if body.Data == nil {
		return nil, invalidPayload("Empty input provided. Data is required.")
	}
	var all []*aclFields
	for i := range body.Data {
		f, err := body.Data[i].check()
		if err != nil {
			return nil, err
		}
		all = append(all, f)
	}
	return noContent, a.createACLs(q, all)
}

func (a *API) createACLs(q *request, all []*aclFields) error {
	if _, err := a.readCluster(q.Context(), q.cluster()); err != nil {
		return err
	}
	r := kmsg.NewPtrCreateACLsRequest()
	var details []string
	for _, f := range all {
		details = append(details, fmt.Sprintf("%s %s pattern=%s host=%s principal=%s %s:%s",
			f.permission, f.operation, f.pattern, f.host, f.principal, f.kind, f.name))
		c := kmsg.NewCreateACLsRequestCreation()
		c.ResourceType, c.ResourceName = f.kind, f.name
		c.ResourcePatternType = f.pattern
		c.Principal, c.Host = f.principal, f.host
		c.Operation, c.PermissionType = f.operation, f.permission
		r.Creations = append(r.Creations, c)
	}
	audit.Describe(q.Context(), audit.Request{Details: details})
	resp, err := r.RequestWith(q.Context(), a.producer.Client)
	if err != nil {
		return err
	}
	for _, result := range resp.Results {
		if err := cluster.CheckCode(result.ErrorCode, result.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// check returns the ACL, or an error if a field is missing or does not name a single thing.
func (n *newACL) check() (*aclFields, error) {
	for _, text := range []struct {
		name  string
		value *string
	}{{"resource_name", n.Name}, {"principal", n.Principal}, {"host", n.Host}} {
		if text.value == nil {
			return nil, missingField(text.name)
		}
	}
	f := &aclFields{name: *n.Name, principal: *n.Principal, host: *n.Host}
	for _, p := range []struct {
		name, value string
		parse       func(string) (isUnknown bool, err error)
	}{
		{"resource_type", n.Type, parseEnum(&f.kind, kmsg.ParseACLResourceType)},
		{"pattern_type", n.Pattern, parseEnum(&f.pattern, kmsg.ParseACLResourcePatternType)},
		{"operation", n.Operation, parseEnum(&f.operation, kmsg.ParseACLOperation)},
		{"permission", n.Permission, parseEnum(&f.permission, kmsg.ParseACLPermissionType)},
	} {
		isUnknown, err := p.parse(p.value)
		switch {
		case p.value == "":
			return nil, missingField(p.name)
		case isUnknown, p.value == "ANY", p.value == "MATCH":
			return nil, badRequest("%s cannot be %s", p.name, p.value)
		case err != nil || p.value != strings.ToUpper(p.value):
			return nil, badRequest("%s does not accept the value %q", p.name, p.value)
		}
	}
	return f, nil
}

// operationNames returns the names of the operations in a bit field, in which the bit of an
// operation is its number in Kafka's protocol.
func operationNames(bits int32) []string {
	out := []string{}
	if bits == math.MinInt32 { // the field is missing
		return out
	}
	for op := kmsg.ACLOperationRead; op <= kmsg.ACLOperationIdempotentWrite; op++ {
		if bits&(1<<op) != 0 {
			out = append(out, op.String())
		}
	}
	return out
}
