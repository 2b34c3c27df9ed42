package api

import "weir/security/acl"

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
		if s.Authorizer.Authorize(who, op, r, name) {
			bits |= 1 << op
		}
	}
	return bits
}

// mayTopic reports whether the session may do an operation on a topic.
func (s *Server) mayTopic(who *Session, op acl.Operation, topic string) bool {
	return s.Authorizer.Authorize(who, op, acl.Topic, topic)
}

// mayCluster reports whether the session may do an operation on the cluster.
func (s *Server) mayCluster(who *Session, op acl.Operation) bool {
	return s.Authorizer.Authorize(who, op, acl.Cluster, ClusterName)
}
