package testenv

import (
	"os"
	"testing"
)

// Rounds returns how often a test repeats a step, or how many seeds it tries: few with -short or
// TEST_ROUNDS=few, as in the merge gate, and otherwise many.
func Rounds(few, many int) int {
	if os.Getenv("TEST_ROUNDS") == "few" {
		return few
	}
	return IfShort(few, many)
}

// IfShort returns short with -short, and otherwise full. It is for a number that selects a test's
// cases, such as the distance between crash points. The merge gate runs both.
func IfShort(short, full int) int {
	if testing.Short() {
		return short
	}
	return full
}
