// Package readable converts between the payloads of records and the JSON that a person would write:
// decimals as numbers, times as text, and plain union values. docs/reference/records.md specifies the form. A
// payload has no schema id and no message indexes.
//
// The invariants, for every payload p that is valid for its schema:
//
//  1. Write(Show(p)) has the meaning of p. A value whose short form would lose something is shown in a
//     longer one.
//  2. Edit(p, json) copies the bytes of every value that json has in common with Show(p).
//  3. Input is never truncated or guessed at, and only floating-point numbers are rounded.
//
// Start with Schema and Type in schema.go.
package readable
