package controller

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/acl"
)

// createACLs decides CreateAcls. If an entry already exists, the request succeeds and changes
// nothing.
func createACLs(in Input, q *kmsg.CreateACLsRequest) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.CreateACLsResponse)
	var records []Record
	created := map[acl.Binding]bool{}
	ids := map[protocol.UUID]bool{}
	for i := range q.Creations {
		b := bindingOf(&q.Creations[i])
		o := checkACL(&b)
		if _, exists := in.Image.security.aclIDs.get(b); !o.failed() && !exists && !created[b] {
			created[b] = true
			records = append(records, &ACLRecord{newACLID(in, ids), b})
		}
		r.Results = append(r.Results, kmsg.CreateACLsResponseResult{
			ErrorCode:    int16(o.code),
			ErrorMessage: o.messageOrNil(),
		})
	}
	if len(records) > MaxRecordsPerUserOp {
		for i := range r.Results {
			r.Results[i].ErrorCode = int16(tooManyRecords.code)
			r.Results[i].ErrorMessage = tooManyRecords.messageOrNil()
		}
		return r, nil
	}
	return r, in.Image.withSecurityFeature(records)
}

func newACLID(in Input, taken map[protocol.UUID]bool) protocol.UUID {
	for {
		id := newUUID(in.Rand)
		if _, ok := in.Image.security.acls.get(id); !ok && !taken[id] {
			taken[id] = true
			return id
		}
	}
}

func bindingOf(c *kmsg.CreateACLsRequestCreation) acl.Binding {
	return acl.Binding{
		Resource:  acl.Resource(c.ResourceType),
		Name:      clone(c.ResourceName),
		Pattern:   acl.Pattern(c.ResourcePatternType),
		Principal: clone(c.Principal),
		Host: clone(
			c.Host,
		),
		Operation:  acl.Operation(c.Operation),
		Permission: acl.Permission(c.PermissionType),
	}
}

func checkACL(b *acl.Binding) outcome {
	why := b.Check()
	switch {
	case b.Resource == acl.Cluster && b.Name != acl.ClusterName:
		why = "The only valid name for the CLUSTER resource is " + acl.ClusterName
	case b.Name == "":
		why = "Invalid empty resource name"
	}
	if why != "" {
		return outcome{protocol.InvalidRequest, why}
	}
	return outcome{}
}

// deleteACLs decides DeleteAcls. An entry that several filters match is in the answer for each.
func deleteACLs(in Input, q *kmsg.DeleteACLsRequest) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.DeleteACLsResponse)
	var records []Record
	removed := map[protocol.UUID]bool{}
	for i := range q.Filters {
		f := filterOf(&q.Filters[i])
		result := kmsg.NewDeleteACLsResponseResult()
		if why := f.Check(); why != "" {
			result.ErrorCode = int16(protocol.InvalidRequest)
			result.ErrorMessage = &why
			r.Results = append(r.Results, result)
			continue
		}
		var more []Record
		for id, b := range in.Image.security.acls.entries() {
			if !f.Matches(&b) {
				continue
			}
			result.MatchingACLs = append(result.MatchingACLs, matchingACL(&b))
			if !removed[id] {
				more = append(more, &RemoveACLRecord{id})
			}
		}
		if len(records)+len(more) > MaxRecordsPerUserOp {
			return tooManyACLs(q), nil
		}
		for _, rec := range more {
			removed[rec.(*RemoveACLRecord).ID] = true
		}
		records = append(records, more...)
		r.Results = append(r.Results, result)
	}
	return r, records
}

// tooManyACLs refuses a whole DeleteAcls request.
func tooManyACLs(q *kmsg.DeleteACLsRequest) kmsg.Response {
	r := q.ResponseKind().(*kmsg.DeleteACLsResponse)
	why := fmt.Sprintf("Cannot remove more than %d acls in a single delete operation.",
		MaxRecordsPerUserOp)
	for range q.Filters {
		result := kmsg.NewDeleteACLsResponseResult()
		result.ErrorCode = int16(protocol.InvalidRequest)
		result.ErrorMessage = &why
		r.Results = append(r.Results, result)
	}
	return r
}

func filterOf(q *kmsg.DeleteACLsRequestFilter) acl.Filter {
	return acl.Filter{
		Resource:   acl.Resource(q.ResourceType),
		Name:       q.ResourceName,
		Pattern:    acl.Pattern(q.ResourcePatternType),
		Principal:  q.Principal,
		Host:       q.Host,
		Operation:  acl.Operation(q.Operation),
		Permission: acl.Permission(q.PermissionType),
	}
}

func matchingACL(b *acl.Binding) kmsg.DeleteACLsResponseResultMatchingACL {
	m := kmsg.NewDeleteACLsResponseResultMatchingACL()
	m.ResourceType = kmsg.ACLResourceType(b.Resource)
	m.ResourceName = b.Name
	m.ResourcePatternType = kmsg.ACLResourcePatternType(b.Pattern)
	m.Principal = b.Principal
	m.Host = b.Host
	m.Operation = kmsg.ACLOperation(b.Operation)
	m.PermissionType = kmsg.ACLPermissionType(b.Permission)
	return m
}
