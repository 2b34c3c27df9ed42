// Package remote is the client of a schema registry with Confluent's HTTP API. The commands, the
// console, the REST proxy, the proxy's filters and the validation of schema ids share it, and its Config.
// It alone knows how to reach a registry, how ids map to contexts (resolve.go), and which errors to log.
//
// Client sends requests and keeps no schemas. Cache keeps what each caller makes of them. SchemaFile reads
// what is to be registered from an application's files, with its imports.
package remote
