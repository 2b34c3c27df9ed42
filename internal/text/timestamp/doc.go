// Package timestamp parses times and durations.
//
// Parse reads dates and times in the notations of ISO 8601, SQL, Java and Go. What a user types
// (ParseTyped) and what a record contains go through it, so that any time that Weir prints can be typed.
// ParseDuration reads the durations that users type, and ParseJavaDuration those that Kafka defines.
package timestamp
