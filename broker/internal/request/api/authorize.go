package api

import (
	"cmp"

	"weir/internal/report/audit"
	"weir/security/acl"
)

// The operations that apply to each resource type, as bit fields for Metadata, DescribeCluster,
// DescribeGroups and others (org.apache.kafka.security.authorizer.AclEntry.supportedOperations).
var (
	topicOperations = []acl.Operation{acl.Read, acl.Write, acl.Create, acl.Delete, acl.Alter,
		acl.Describe, acl.DescribeConfigs, acl.AlterConfigs}
	clusterOperations = []acl.Operation{acl.Create, acl.Alter, acl.Describe, acl.ClusterAction,
		acl.DescribeConfigs, acl.AlterConfigs, acl.IdempotentWrite}
	groupOperations = []acl.Operation{acl.Read, acl.Delete, acl.Describe, acl.DescribeConfigs,
		acl.AlterConfigs}
)

// unknownOperations is the value for clients that did not request authorized operations.
const unknownOperations = -1 << 31

// authorizedOperations returns a bit for each operation that the session may do on a resource.
func (s *Server) authorizedOperations(who *Session, r acl.Resource, name string) int32 {
	known := topicOperations
	switch r {
	case acl.Cluster:
		known = clusterOperations
	case acl.Group:
		known = groupOperations
	}
	var bits int32
	for _, op := range known {
		if s.allows(who, op, r, name) {
			bits |= 1 << op
		}
	}
	return bits
}

// allows checks a permission whose lack denies nothing: it filters a list, or another check follows.
func (s *Server) allows(who *Session, op acl.Operation, r acl.Resource, name string) bool {
	return s.Authorizer.Authorize(who, op, r, name)
}

// may checks a permission that a request needs, and logs a denial.
//
// Differs from Kafka: denials go to the logger weir.audit instead of kafka.authorizer.logger, and
// repeated ones are summarized. Allowed operations are never logged.
func (s *Server) may(who *Session, op acl.Operation, r acl.Resource, name string) bool {
	if s.Authorizer.Authorize(who, op, r, name) {
		return true
	}
	s.logDenial(who, op, r, name)
	return false
}

func (s *Server) logDenial(who *Session, op acl.Operation, r acl.Resource, name string) {
	e := who.auditEvent(op.String())
	e.Resource = audit.Resource(resourceKind(r), name)
	s.Audit.Denied(e)
	s.onDenial(who, op, r, name)
}

var resourceKinds = map[acl.Resource]string{
	acl.Topic: "Topic", acl.Group: "Group", acl.Cluster: "Cluster", acl.User: "User",
	acl.TransactionalID: "TransactionalId", acl.DelegationToken: "DelegationToken",
}

// resourceKind returns the name of a resource type in Kafka's authorizer log.
func resourceKind(r acl.Resource) string { return cmp.Or(resourceKinds[r], r.String()) }

// mayTopic reports whether the session may do an operation on a topic.
func (s *Server) mayTopic(who *Session, op acl.Operation, topic string) bool {
	return s.may(who, op, acl.Topic, topic)
}

// mayCluster reports whether the session may do an operation on the cluster.
func (s *Server) mayCluster(who *Session, op acl.Operation) bool {
	return s.may(who, op, acl.Cluster, acl.ClusterName)
}

// mayShowTopic reports whether the description of a group may reveal one of its topics. The console
// describes each group that it lists, and cannot ask about topics that it does not know, so its denials
// are not logged.
func (s *Server) mayShowTopic(who *Session, topic string) bool {
	if who.Service == audit.Console {
		return s.allows(who, acl.Describe, acl.Topic, topic)
	}
	return s.mayTopic(who, acl.Describe, topic)
}
