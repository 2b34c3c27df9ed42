package mirror

import (
	"testing"

	"weir/protocol/record"
)

// A batch whose damaged header puts its end too low must not be skipped as already copied.
func TestCorruptBatchIsNotSkipped(t *testing.T) {
	var builder record.Builder
	builder.Add(0, nil, []byte("copied"))
	builder.Add(0, nil, []byte("new"))
	b := builder.Bytes()
	const lastOffsetDeltaLowByte = 26
	b[lastOffsetDeltaLowByte] ^= 1
	if len(skipBefore(b, 1)) != len(b) {
		t.Error("the batch was skipped")
	}
}
