package apis

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Effect is a set of things that a request does to resources.
type Effect uint16

// The effects. Every API key has at least one.
const (
	Describes            Effect = 1 << iota // changes nothing, and returns no records
	ReadsRecords                            // returns records
	WritesRecords                           // also producer ids and transactions
	Replicates                              // reports a follower's position, which moves the ISR and the high watermark
	CreatesMissingTopics                    // if the brokers create topics automatically
	ChangesTopics                           // creates, deletes, truncates, grows or moves them
	ChangesConfigs                          // of any resource
	ChangesACLs                             // of any resource
	ChangesTokens                           // delegation tokens
	TakesPartInGroups                       // joins, leaves, commits or acknowledges
	AdministersGroups                       // changes a group, its members or its offsets without being a member
	// ChangesCluster changes what all clients share: brokers, voters, features, quotas, other users,
	// and their configs and ACLs.
	ChangesCluster
	BetweenNodes // only controllers serve the key, so it never passes a proxy
)

// Has reports whether e has any of some effects.
func (e Effect) Has(some Effect) bool { return e&some != 0 }

// KeysThat returns the API keys whose requests can have any of some effects.
func KeysThat(some Effect) (keys []int16) {
	for _, a := range All {
		if (a.Does | a.May).Has(some) {
			keys = append(keys, int16(a.Key))
		}
	}
	return keys
}

// EffectsOf returns what a request does.
func EffectsOf(req kmsg.Request) Effect {
	a := Lookup(req.Key())
	if staysWithin(req) {
		return a.Does
	}
	return a.Does | a.May
}

// staysWithin reports whether a request is known to lack the effects in its API's May.
func staysWithin(req kmsg.Request) bool {
	switch q := req.(type) {
	case *kmsg.FetchRequest:
		const replicaStateSince = 15
		if q.Version >= replicaStateSince {
			return q.ReplicaState.ID < 0
		}
		return q.ReplicaID < 0
	case *kmsg.OffsetCommitRequest:
		return isVerifiedMember(q.MemberID, q.Generation)
	case *kmsg.TxnOffsetCommitRequest:
		return isVerifiedMember(q.MemberID, q.Generation)
	case *kmsg.LeaveGroupRequest:
		return len(q.Members) <= 1 && !slices.ContainsFunc(q.Members, isRemoved)
	case *kmsg.AlterConfigsRequest:
		return !slices.ContainsFunc(q.Resources, func(r kmsg.AlterConfigsRequestResource) bool {
			return isSharedConfig(r.ResourceType)
		})
	case *kmsg.IncrementalAlterConfigsRequest:
		return !slices.ContainsFunc(q.Resources, func(r kmsg.IncrementalAlterConfigsRequestResource) bool {
			return isSharedConfig(r.ResourceType)
		})
	case *kmsg.CreateACLsRequest:
		return !slices.ContainsFunc(q.Creations, func(c kmsg.CreateACLsRequestCreation) bool {
			return !HasOwner(c.ResourceType)
		})
	case *kmsg.DeleteACLsRequest:
		return !slices.ContainsFunc(q.Filters, func(f kmsg.DeleteACLsRequestFilter) bool {
			return !HasOwner(f.ResourceType)
		})
	case *kmsg.CreateDelegationTokenRequest:
		return q.OwnerPrincipalName == nil || *q.OwnerPrincipalName == ""
	}
	return false
}

// isVerifiedMember reports whether brokers accept a commit only from a current member. With a negative
// generation or member epoch, they accept any member id for an empty group.
func isVerifiedMember(id string, generation int32) bool { return id != "" && generation >= 0 }

// removalReason is the default reason with which Kafka's admin client removes members.
const removalReason = "member was removed by an admin"

// isRemoved reports whether somebody else makes a member leave. A member always knows its own id.
func isRemoved(m kmsg.LeaveGroupRequestMember) bool {
	return m.MemberID == "" || m.Reason != nil && *m.Reason == removalReason
}

func isSharedConfig(t kmsg.ConfigResourceType) bool {
	return t != kmsg.ConfigResourceTypeTopic && t != kmsg.ConfigResourceTypeGroupConfig
}

// HasOwner reports whether resources of a type belong to some clients, rather than to the cluster.
func HasOwner(t kmsg.ACLResourceType) bool {
	return t == kmsg.ACLResourceTypeTopic || t == kmsg.ACLResourceTypeGroup || t == kmsg.ACLResourceTypeTransactionalId
}
