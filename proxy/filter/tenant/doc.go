// Package tenant is a filter that presents a part of a cluster to clients as if it were a whole
// cluster. In the cluster, the names of the tenant's topics, groups and transactional ids have a
// prefix. The filter adds the prefix to all names in requests and removes it from responses, so
// clients never see it. Anything without the prefix does not exist for clients: not in lists, not
// by name and not by topic id.
//
// Brokers, quotas, users and features, with their settings and ACLs, belong to the whole cluster
// and are not divided. The filter denies changes of them: see shared.go.
//
// Start reading at names.go, which translates names. acls.go, group_types.go and requests.go handle
// the requests that need more than that. Package filter knows which fields contain names.
package tenant
