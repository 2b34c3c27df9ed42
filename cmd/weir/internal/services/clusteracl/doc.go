// Package clusteracl decides by the ACLs of a Kafka cluster what the users of another server, such
// as a schema registry, may do. The rules are those of Kafka's StandardAuthorizer.
//
// Start with Authorizer.Load, which reads the ACLs.
package clusteracl
