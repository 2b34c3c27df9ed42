package api

import (
	"cmp"
	"crypto/hmac"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/security/acl"
)

func aclTarget(a kmsg.CreateACLsRequestCreation) target {
	return target{kind: resourceKind(acl.Resource(a.ResourceType)), name: a.ResourceName,
		part: fmt.Sprintf("%s %s pattern=%s host=%.64s principal=%s", acl.Permission(a.PermissionType),
			acl.Operation(a.Operation), acl.Pattern(a.ResourcePatternType), a.Host, a.Principal)}
}

func auditCreateACLs(x *changes, q *kmsg.CreateACLsRequest) func(*kmsg.CreateACLsResponse) {
	for _, a := range q.Creations {
		x.add(aclTarget(a), "")
	}
	return func(r *kmsg.CreateACLsResponse) {
		for i, result := range r.Results[:min(len(r.Results), len(q.Creations))] {
			x.settle(aclTarget(q.Creations[i]), result.ErrorCode)
		}
	}
}

func filterTarget(f kmsg.DeleteACLsRequestFilter) target {
	const all = "<any>"
	t := aclTarget(kmsg.CreateACLsRequestCreation{
		ResourceType: f.ResourceType, ResourceName: textOr(f.ResourceName, all), ResourcePatternType: f.ResourcePatternType,
		Principal: textOr(f.Principal, all), Host: textOr(f.Host, all), Operation: f.Operation, PermissionType: f.PermissionType,
	})
	t.part = "filter " + t.part
	return t
}

// auditDeleteACLs logs the deleted ACLs, and a filter only if the response has none for it.
func auditDeleteACLs(x *changes, q *kmsg.DeleteACLsRequest) func(*kmsg.DeleteACLsResponse) {
	for _, f := range q.Filters {
		x.add(filterTarget(f), "")
	}
	return func(r *kmsg.DeleteACLsResponse) {
		for i, result := range r.Results[:min(len(r.Results), len(q.Filters))] {
			if filter := filterTarget(q.Filters[i]); len(result.MatchingACLs) == 0 {
				x.settle(filter, result.ErrorCode)
			} else {
				x.drop(filter)
			}
			for _, a := range result.MatchingACLs {
				x.settle(aclTarget(kmsg.CreateACLsRequestCreation{
					ResourceType: a.ResourceType, ResourceName: a.ResourceName, ResourcePatternType: a.ResourcePatternType,
					Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
				}), cmp.Or(a.ErrorCode, result.ErrorCode))
			}
		}
	}
}

func userTarget(name string) target { return target{kind: "User", name: name} }

func auditSCRAM(x *changes, q *kmsg.AlterUserSCRAMCredentialsRequest) func(*kmsg.AlterUserSCRAMCredentialsResponse) {
	// The mechanisms 1 and 2 are SCRAM-SHA-256 and SCRAM-SHA-512.
	for _, d := range q.Deletions {
		x.add(userTarget(d.Name), "delete=SCRAM-SHA-%d", 256*int(d.Mechanism))
	}
	for _, u := range q.Upsertions {
		x.add(userTarget(u.Name), "set=SCRAM-SHA-%d", 256*int(u.Mechanism))
	}
	return func(r *kmsg.AlterUserSCRAMCredentialsResponse) {
		for _, u := range r.Results {
			x.settle(userTarget(u.User), u.ErrorCode)
		}
	}
}

func auditCreateToken(x *changes, q *kmsg.CreateDelegationTokenRequest) func(*kmsg.CreateDelegationTokenResponse) {
	owner := userTarget(cmp.Or(textOr(q.OwnerPrincipalName, ""), x.who.User()))
	x.add(owner, "")
	return func(r *kmsg.CreateDelegationTokenResponse) {
		if x.code = r.ErrorCode; x.code == 0 {
			x.add(owner, "token=%s", r.TokenID)
		}
	}
}

// tokenTarget names a token by its id, because the HMAC in a request is its password.
func (s *Server) tokenTarget(secret []byte) target {
	key := s.Config.String("delegation.token.secret.key")
	for t := range s.Image().DelegationTokens() {
		if hmac.Equal(secret, controller.TokenHMAC(key, t.ID)) {
			return target{kind: "DelegationToken", name: t.ID, part: "owner=" + t.Owner}
		}
	}
	return target{kind: "DelegationToken", name: "<unknown>"}
}

func auditRenewToken(x *changes, q *kmsg.RenewDelegationTokenRequest) func(*kmsg.RenewDelegationTokenResponse) {
	x.add(x.s.tokenTarget(q.HMAC), "period.ms=%d", q.RenewTimeMillis)
	return func(r *kmsg.RenewDelegationTokenResponse) { x.code = r.ErrorCode }
}

func auditExpireToken(x *changes, q *kmsg.ExpireDelegationTokenRequest) func(*kmsg.ExpireDelegationTokenResponse) {
	x.add(x.s.tokenTarget(q.HMAC), "period.ms=%d", q.ExpiryPeriodMillis)
	return func(r *kmsg.ExpireDelegationTokenResponse) { x.code = r.ErrorCode }
}
