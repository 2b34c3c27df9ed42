// Package lookup asks a schema registry which schema has an id, and keeps the answers for a while.
// Brokers and proxies check the ids in records with it. Start with Registry.
package lookup
