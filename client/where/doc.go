// Package where implements the filter language of the console and the commands, such as
// total > 100 and @headers.type = paid. Start with Parse; docs/reference/where.md describes the language.
//
// A field and a condition's value are both operands, whose types select a row of the table comparisons.
// Whether a value is mistaken is decided from all scanned records and their schemas: see evidence.
//
// A search rejects most records, so matching reads JSON in place, allocates nothing, and validates
// the syntax only of records that match or lack a path. Errors and hints contain users' text unescaped.
//
// Some results are intended but surprising, so they cause a hint when they occur. A record without the field
// meets "error != null", and not "error = null". "tags != test" selects ["a", "test"], because one element
// suffices. A date is the start of its day, so = and <= omit its later times. "note =" compares with empty
// text, but the commands reject it.
//
// If a time has the same notation as the field, and one of the two has no UTC offset, they are compared as
// strings. A field whose zone has only a name, such as CET, cannot be compared with 2h or 14:30.
package where
