// Package remote is the client of a schema registry with Confluent's HTTP API. The console, the
// REST proxy, the proxy's filters and the validation of schema ids share it.
//
// Client sends requests and keeps nothing. Cache keeps what each caller makes of the schemas.
package remote
