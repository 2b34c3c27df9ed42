package mask

import (
	"runtime"
	"strings"
	"testing"

	"weir/internal/testkit/testheap"
	"weir/protocol/record"
)

// Each connection may have a masker. If they kept the buffers of large records, a few consumers
// would end a proxy.
func TestMaskersKeepNoLargeBuffers(t *testing.T) {
	testheap.Pin(t)
	f, err := New(Config{Rules: []Rule{{Topics: []string{"*"}, Remove: []string{"phone"}}}})
	if err != nil {
		t.Fatal(err)
	}
	b := record.Builder{Codec: record.Zstd}
	b.Add(1, nil, []byte(`{"phone":"555","text":"`+strings.Repeat("x", 32<<20)+`"}`))
	batch := b.Bytes()
	b = record.Builder{}
	// The codec and package record keep buffers for the whole process. They get them now, without a
	// masker, so that they count in both measurements.
	changeAll := func(*record.Record) (bool, error) { return true, nil }
	if _, err := record.AppendRewritten(nil, batch, maxBatch, changeAll); err != nil {
		t.Fatal(err)
	}
	before := testheap.LiveAndPooled()
	out, code := f.maskBatches(t.Context(), nil, batch, &masks{value: f.rules[0].paths}, new(maxUnpacked))
	if code != 0 || len(out) == 0 {
		t.Fatalf("%d bytes, error code %d", len(out), code)
	}
	if kept := testheap.LiveAndPooled() - before; kept > 24<<20 {
		t.Errorf("%d MB are in use after a record of 32 MB", kept>>20)
	}
	runtime.KeepAlive(f)
}

func TestLargeTextsAreNotCopied(t *testing.T) {
	f, err := New(Config{Rules: []Rule{{Topics: []string{"*"}, Remove: []string{"phone"}}}})
	if err != nil {
		t.Fatal(err)
	}
	m := newMasker(nil)
	_, changed, err := m.maskJSON(f.rules[0].paths, []byte(`{"phone":"555","text":"`+strings.Repeat("x", maxKept)+`"}`))
	if err != nil || !changed {
		t.Fatal(changed, err)
	}
	for i := range m.shapes {
		if n := cap(m.shapes[i].text); n > 0 {
			t.Errorf("a shape has a copy of %d bytes", n)
		}
	}
}
