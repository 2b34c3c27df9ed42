// Package jsonline writes records as lines of JSON, and reads such lines. Files, pipes and pages
// use the same format, so that a record that was saved somewhere can be written anywhere.
//
// record.go writes lines, with the JSON values of values.go. parse.go converts what package recordjson has parsed
// to records for a producer, encode.go applies their schemas, and outcome.go tracks which lines were written.
package jsonline
