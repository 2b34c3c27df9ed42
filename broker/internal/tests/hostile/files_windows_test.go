package hostile_test

import "testing"

// enoughFiles does nothing, because Windows has no limit on descriptors.
func enoughFiles(*testing.T) {}
