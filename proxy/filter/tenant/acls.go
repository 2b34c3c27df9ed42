package tenant

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/apis"
)

// ACLs for topics, groups and transactional ids apply to names of the tenant. A tenant's ACL for
// all names (literal *) becomes an ACL for its prefix in the cluster. ACLs for other resources
// belong to the cluster: a tenant sees them, but cannot change them.

const (
	anyPattern = kmsg.ACLResourcePatternTypeAny
	match      = kmsg.ACLResourcePatternTypeMatch
	literal    = kmsg.ACLResourcePatternTypeLiteral
	prefixed   = kmsg.ACLResourcePatternTypePrefixed
)

// aclResource is what an ACL, or a filter for ACLs, applies to.
type aclResource struct {
	kind    kmsg.ACLResourceType
	name    string
	pattern kmsg.ACLResourcePatternType
}

// prefixResource translates a resource from the client's view to the cluster's.
func (w *prefixer) prefixResource(r aclResource) aclResource {
	switch {
	case !apis.HasOwner(r.kind) || r.name == "":
	case r.name == "*" && (r.pattern == literal || r.pattern == anyPattern):
		r.name = w.filter.prefix
		r.pattern = prefixed
	default:
		r.name = w.prefixName(filter.NoName, r.name)
	}
	return r
}

// cutResource translates a resource from the cluster's view to the client's. It returns false if
// the resource does not belong to the tenant.
func (f *Filter) cutResource(r aclResource) (aclResource, bool) {
	if !apis.HasOwner(r.kind) {
		return r, true
	}
	name, ok := strings.CutPrefix(r.name, f.prefix)
	r.name = name
	if name == "" && r.pattern == prefixed {
		r.name = "*"
		r.pattern = literal
	}
	return r, ok
}

// aclFilter selects ACLs by their resource, in the client's view. name is nil if the filter matches
// all names.
type aclFilter struct {
	kind    kmsg.ACLResourceType
	name    *string
	pattern kmsg.ACLResourcePatternType
}

// matches reports whether the filter matches a resource, as Kafka's ResourcePatternFilter does.
func (a aclFilter) matches(r aclResource) bool {
	switch {
	case a.kind != kmsg.ACLResourceTypeAny && a.kind != r.kind:
		return false
	case a.pattern != anyPattern && a.pattern != match && a.pattern != r.pattern:
		return false
	case a.name == nil || *a.name == r.name:
		return true
	case a.pattern != match:
		return false
	case r.pattern == prefixed:
		return strings.HasPrefix(*a.name, r.name)
	}
	return r.name == "*"
}

func prefixCreatedACLs(w *prefixer, _ *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.CreateACLsRequest)
	for i := range q.Creations {
		c := &q.Creations[i]
		r := w.prefixResource(aclResource{c.ResourceType, c.ResourceName, c.ResourcePatternType})
		c.ResourceName = r.name
		c.ResourcePatternType = r.pattern
	}
	return nil, nil
}

// requestAllACLs requests all ACLs from the cluster. filterDescribedACLs then keeps those that the
// client asked for.
func requestAllACLs(_ *prefixer, x *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.DescribeACLsRequest)
	x.Set(aclFilter{q.ResourceType, q.ResourceName, q.ResourcePatternType})
	if q.ResourceType == kmsg.ACLResourceTypeAny || apis.HasOwner(q.ResourceType) {
		q.ResourceName = nil
		q.ResourcePatternType = anyPattern
	}
	return nil, nil
}

func filterDescribedACLs(f *Filter, x *filter.Exchange, resp kmsg.Response) {
	r := resp.(*kmsg.DescribeACLsResponse)
	wanted, _ := x.Get().(aclFilter)
	kept := r.Resources[:0]
	for _, described := range r.Resources {
		resource, mine := f.cutResource(aclResource{
			described.ResourceType, described.ResourceName, described.ResourcePatternType,
		})
		if !mine || !wanted.matches(resource) {
			continue
		}
		described.ResourceName = resource.name
		described.ResourcePatternType = resource.pattern
		kept = append(kept, described)
	}
	r.Resources = kept
}

// replaceDeleteFilters replaces each filter with one filter for each matching ACL of the tenant,
// because the original filter might also match ACLs of other tenants.
func replaceDeleteFilters(w *prefixer, x *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.DeleteACLsRequest)
	var all []kmsg.DeleteACLsRequestFilter
	var counts []int // how many filters replace each filter of the client
	for _, original := range q.Filters {
		replacements := []kmsg.DeleteACLsRequestFilter{original}
		if original.ResourceType == kmsg.ACLResourceTypeAny || apis.HasOwner(original.ResourceType) {
			var err error
			replacements, err = w.filter.findDeletedACLs(x, original)
			if err != nil {
				return nil, err
			}
		}
		all = append(all, replacements...)
		counts = append(counts, len(replacements))
	}
	x.Set(counts)
	q.Filters = all
	return nil, nil
}

// findDeletedACLs returns a filter for each ACL of the tenant that a filter of the client matches.
func (f *Filter) findDeletedACLs(
	x *filter.Exchange, original kmsg.DeleteACLsRequestFilter,
) (found []kmsg.DeleteACLsRequestFilter, err error) {
	q := kmsg.NewPtrDescribeACLsRequest()
	q.Version = 1
	q.ResourceType = original.ResourceType
	q.ResourcePatternType = anyPattern
	q.Principal = original.Principal
	q.Host = original.Host
	q.Operation = original.Operation
	q.PermissionType = original.PermissionType
	resp, err := x.Ask(q)
	if err != nil {
		return nil, err
	}
	described := resp.(*kmsg.DescribeACLsResponse)
	if described.ErrorCode != 0 {
		why := ""
		if described.ErrorMessage != nil {
			why = f.cutFromText(*described.ErrorMessage)
		}
		return nil, filter.Refuse(protocol.Code(described.ErrorCode), why)
	}
	wanted := aclFilter{original.ResourceType, original.ResourceName, original.ResourcePatternType}
	for _, r := range described.Resources {
		resource, mine := f.cutResource(aclResource{r.ResourceType, r.ResourceName, r.ResourcePatternType})
		if !mine || !apis.HasOwner(resource.kind) || !wanted.matches(resource) {
			continue
		}
		for _, a := range r.ACLs {
			found = append(found, kmsg.DeleteACLsRequestFilter{
				ResourceType: r.ResourceType, ResourceName: &r.ResourceName,
				ResourcePatternType: r.ResourcePatternType,
				Principal:           &a.Principal, Host: &a.Host,
				Operation: a.Operation, PermissionType: a.PermissionType,
			})
		}
	}
	return found, nil
}

// mergeDeletedACLs merges the results for the filters that replaced one filter of the client.
func mergeDeletedACLs(f *Filter, x *filter.Exchange, resp kmsg.Response) {
	r := resp.(*kmsg.DeleteACLsResponse)
	counts, replaced := x.Get().([]int)
	if !replaced {
		return // the filter refused the request
	}
	rest := r.Results
	var merged []kmsg.DeleteACLsResponseResult
	for _, n := range counts {
		n = min(n, len(rest))
		merged = append(merged, f.mergeResults(rest[:n]))
		rest = rest[n:]
	}
	r.Results = merged
}

func (f *Filter) mergeResults(results []kmsg.DeleteACLsResponseResult) kmsg.DeleteACLsResponseResult {
	merged := kmsg.NewDeleteACLsResponseResult()
	for _, result := range results {
		if result.ErrorCode != 0 && merged.ErrorCode == 0 {
			merged.ErrorCode = result.ErrorCode
			merged.ErrorMessage = result.ErrorMessage
		}
		for _, a := range result.MatchingACLs {
			resource, _ := f.cutResource(aclResource{a.ResourceType, a.ResourceName, a.ResourcePatternType})
			a.ResourceName = resource.name
			a.ResourcePatternType = resource.pattern
			merged.MatchingACLs = append(merged.MatchingACLs, a)
		}
	}
	return merged
}
