// Package testseed gives Weir's randomized tests their seeds.
//
// The seed is 1 by default, so that a change passes or fails regardless of luck. WEIR_SEED=n
// selects another seed, and WEIR_SEED=random draws a new one for each test.
//
// The package is not part of the library. It is outside internal only because the compat-tests
// module imports it.
package testseed
