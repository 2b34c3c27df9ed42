// Package fieldpath parses paths to the fields of a record: names with dots (a.b), JSONPath
// ($.a[*].b) and JSON Pointer (/a/b). Start with Parse. Conditions on records and the proxy's
// filter mask share it, so that a path means the same fields to both.
package fieldpath
