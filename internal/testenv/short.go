package testenv

import "testing"

// Rounds returns how often a test repeats a step: short times with -short, and otherwise full
// times. The merge gate runs both, so a test that shortens with Rounds loses no coverage there.
func Rounds(short, full int) int {
	if testing.Short() {
		return short
	}
	return full
}
