package mask

import (
	"bytes"
	"errors"

	"weir/schema"
	"weir/schema/serde"
)

// maxLikelyID separates the ids that registries issue from most Avro data that begins with zeros.
const maxLikelyID = 1 << 18

// maskPart masks a key or a value whose id header is header, or nil.
//
// Applications copy such headers to records that they serialize anew. So unless the header's schema
// masks something, data that looks like a JSON document or has a prefix is also read as that. Other
// data never is: an Avro string of 16 digits is a valid JSON number.
func (f *Filter) maskPart(m *masker, paths []path, data, header []byte) ([]byte, bool, error) {
	if header == nil {
		return f.maskData(m, paths, data)
	}
	masked, changed, err := f.maskByHeader(m, paths, data, header)
	if changed || isWaiting(err) {
		return masked, changed, err
	}
	id, hasPrefix := serde.SchemaID(data)
	isDocument := bytes.HasPrefix(data, []byte("{")) || bytes.HasPrefix(data, []byte("["))
	if isDocument || hasPrefix && (err != nil || id < maxLikelyID) {
		if masked, changed, err := f.maskData(m, paths, data); err == nil || isWaiting(err) {
			return masked, changed, err
		}
	}
	return data, false, err
}

func isWaiting(err error) bool {
	_, ok := errors.AsType[*missingSchema](err)
	return ok
}

var errHeader = errors.New("encoded with the schema of its id header, which is invalid or needs a registry")

func (f *Filter) maskByHeader(m *masker, paths []path, data, header []byte) ([]byte, bool, error) {
	id, index, ok := schema.ReadID(header)
	if !ok || f.schemas == nil {
		return nil, false, errHeader
	}
	format, err := f.schemas.find(schemaKey{id, m.subject})
	if err != nil {
		return nil, false, err
	}
	if p, ok := format.(*protobufFormat); ok {
		return p.maskWithHeader(&m.editor, paths, index, data)
	}
	return format.mask(&m.editor, paths, data)
}
