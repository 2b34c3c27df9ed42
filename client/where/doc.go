// Package where implements the filter language of the console and the commands, such as
// total > 100 and @headers.type = paid. Start with Parse; docs/filters.md describes the language.
//
// A search rejects most records, so matching reads JSON in place, allocates nothing, and validates
// the syntax only of records that match or lack a path. Errors and hints contain users' text unescaped.
package where
