// Package acl decides by ACLs whether a client may do an operation, as Kafka's StandardAuthorizer
// does.
//
// It does no I/O. Callers pass the ACL bindings as arguments, and know which operation a request
// needs. Start reading at Index.
package acl
