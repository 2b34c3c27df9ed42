package testport

import "testing"

// The lock belongs to the system, so a second one in this process stands for another process.
func TestReservedPortIsNotFree(t *testing.T) {
	base := FreeBase(t, 2)
	var other locks
	defer other.release()
	if other.take(base) || other.take(base+2) {
		t.Errorf("port %d or %d is handed out twice", base, base+2)
	}
}
