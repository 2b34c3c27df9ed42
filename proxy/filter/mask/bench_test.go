package mask

import (
	"fmt"
	"testing"

	"weir/internal/sys/buffer"
	"weir/internal/sys/cputime"
	"weir/protocol/record"
)

// reportCPU returns a function that reports the CPU time of each operation since then.
func reportCPU(b *testing.B) func() {
	start := cputime.Used()
	return func() { b.ReportMetric(float64(cputime.Used()-start)/float64(b.N), "cpu-ns/op") }
}

// BenchmarkMask compares masking two fields with rewriting the same records unchanged.
func BenchmarkMask(b *testing.B) {
	paths := newTestRule(b, Rule{Remove: []string{"name"}, Hash: []string{"email"}})
	f, err := New(Config{Secret: testSecret, Rules: []Rule{{Topics: []string{"*"}, Remove: []string{"x"}}}})
	if err != nil {
		b.Fatal(err)
	}
	for _, codec := range []record.Codec{record.Uncompressed, record.LZ4, record.Zstd} {
		build := record.Builder{Codec: codec}
		for i := range 1000 {
			build.Add(int64(i), nil, fmt.Appendf(nil, `{"id":%d,"name":"Ann Example %d","email":"ann%d@example.com","address":{"city":"Zurich",`+
				`"zip":"8001","street":"Lake road %d"},"orders":[{"item":"book","price":12.50},{"item":"lamp","price":%d}],"active":true}`, i, i*7, i*13, i, i))
		}
		batch := build.Bytes()
		b.Run(codec.String()+"/unchanged", func(b *testing.B) {
			defer reportCPU(b)()
			for b.Loop() {
				out := make([]byte, 0, len(batch)*9/8)
				if _, err := record.AppendRewritten(out, batch, maxBatch, func(*record.Record) (bool, error) { return true, nil }); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run(codec.String()+"/two-fields", func(b *testing.B) {
			defer reportCPU(b)()
			for b.Loop() {
				out := buffer.Get(len(batch) * 9 / 8)
				if _, code := f.maskBatches(b.Context(), out.B[:0], batch, masks{value: paths}, new(maxUnpacked)); code != 0 {
					b.Fatal(code)
				}
				out.Release()
			}
		})
	}
}
