// Package timestamp parses dates and times in the notations of ISO 8601, SQL, Java and Go. Start with Parse.
//
// What a user types and what a record contains go through this one parser, so that any time that Weir
// prints can be typed.
package timestamp
