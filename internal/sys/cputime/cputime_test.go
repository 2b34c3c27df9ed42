package cputime

import "testing"

func TestUsedGrowsWithWork(t *testing.T) {
	before := Used()
	if before <= 0 {
		t.Fatalf("the process has used %v", before)
	}
	// Windows counts in steps of up to 16 ms. The bound only ends a test that fails.
	sum := 0
	for i := 0; Used() == before && i < 1e6; i++ {
		for j := range 1000 {
			sum += j
		}
	}
	if after := Used(); after <= before {
		t.Errorf("the processor time went from %v to %v during %d additions", before, after, sum)
	}
}
