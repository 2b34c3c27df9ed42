package mask

import (
	"fmt"
	"testing"

	"weir/internal/sys/buffer"
	"weir/internal/sys/cputime"
	"weir/protocol/record"
	"weir/schema"
	"weir/schema/serde"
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
				if _, code := f.maskBatches(b.Context(), out.B[:0], batch, &masks{value: paths}, new(maxUnpacked)); code != 0 {
					b.Fatal(code)
				}
				out.Release()
			}
		})
	}
}

// BenchmarkSchemas masks two fields of one record with a schema.
func BenchmarkSchemas(b *testing.B) {
	for _, c := range []struct {
		kind       schema.Type
		text, json string
	}{{schema.Avro, avroSchema, avroCustomer}, {schema.Protobuf, protobufSchema, protobufCustomer}} {
		codec, err := serde.NewCodec(c.kind, c.text, nil)
		if err != nil {
			b.Fatal(err)
		}
		data, err := codec.Encode(1, []byte(c.json))
		if err != nil {
			b.Fatal(err)
		}
		f := testFilter(b, unusedRegistry, Rule{Remove: []string{"id", "phones.number"}})
		f.schemas.known.Store(schemaKey{id: schema.ID{Number: 1}}, newTestFormat(b, c.kind, c.text), 1)
		b.Run(string(c.kind), func(b *testing.B) {
			defer reportCPU(b)()
			m := newMasker(nil)
			for b.Loop() {
				if _, changed, err := f.maskData(m, f.rules[0].paths, data); err != nil || !changed {
					b.Fatal(changed, err)
				}
			}
		})
	}
}
