package serde

import (
	"weir/schema"
	"weir/schema/avro"
)

type avroFormat struct{ root *avro.Type }

func newAvro(text string, imports []schema.Import) (format, error) {
	parsed, err := avro.Parse(text, imports)
	if err != nil {
		return nil, err
	}
	return &avroFormat{parsed.Type}, nil
}

func (a *avroFormat) encode(out, _, json []byte) ([]byte, error) {
	return a.root.AppendData(out, string(json))
}

func (a *avroFormat) decode(data []byte) ([]byte, error) {
	reader := avro.DataReader{MaxSize: maxJSON}
	return reader.Convert(a.root, data)
}
