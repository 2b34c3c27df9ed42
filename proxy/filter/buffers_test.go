package filter

import (
	"reflect"
	"testing"
)

// An After hook can copy the exchange while the request is being released.
func TestReleaseRequestChangesNoField(t *testing.T) {
	var x Exchange
	x.RequestBuffer(100)
	released := make(chan struct{})
	before := x
	go func() { x.ReleaseRequest(); close(released) }()
	during := x
	<-released
	if !reflect.DeepEqual(before, x) || !reflect.DeepEqual(during, x) {
		t.Fatal("ReleaseRequest has changed the exchange")
	}
	if x.requestBuffers[0] != nil {
		t.Error("a second call would release the buffer again")
	}
}
