// Package fieldpath parses paths to the fields of a record: names with dots (a.b), JSONPath
// ($.a[*].b) and JSON Pointer (/a/b). Start with Parse.
package fieldpath
