// Package where implements the filter language of the console and the commands, such as
// total > 100 and @headers.type = paid. Start with Parse; docs/filters.md describes the language.
//
// A field and a condition's value are both operands, whose types select a row of the table comparisons.
// Whether a value is mistaken is decided from all scanned records: see evidence.
//
// A search rejects most records, so matching reads JSON in place, allocates nothing, and validates
// the syntax only of records that match or lack a path. Errors and hints contain users' text unescaped.
package where
