package testheap

import (
	"runtime"
	"testing"
)

func TestMeasurements(t *testing.T) {
	const size = 8 << 20
	Pin(t)
	before := Live()
	var kept []byte
	if got := Allocated(func() { kept = make([]byte, size) }); got.Bytes < size || got.Objects == 0 {
		t.Errorf("allocated %+v, want %d bytes", got, size)
	}
	if grown := Live() - before; grown < size/2 {
		t.Errorf("%d more bytes are live, want %d", grown, size)
	}
	runtime.KeepAlive(kept)
	if grown := Live() - before; grown > size/2 {
		t.Errorf("%d bytes of garbage count as live", grown)
	}
}
