// Package testwait lets tests wait for a condition with a deadline. t.Context alone is no deadline:
// it ends after the test, so a test that waits for it hangs instead of failing.
package testwait
