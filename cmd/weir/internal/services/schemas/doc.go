// Package schemas runs a schema registry: it connects the HTTP API in package registry with a
// listener, a login and the topic that keeps the schemas.
//
// Start with Listen. The topic is opened later, at the first request that needs it.
package schemas
