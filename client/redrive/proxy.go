package redrive

import (
	"bytes"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	errMasked = errors.New("the proxy's mask filter has replaced its key or value with null; " +
		"connect as a user without masking")
	errEncrypted = errors.New("it is encrypted for its topic, and would stop the consumers of another; " +
		"connect through the proxy that has the encrypt filter")
)

// isMasked reports whether the mask filter could not parse a record. It would return as a tombstone.
func isMasked(r *kgo.Record) bool {
	return slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == "weir-mask" })
}

// encrypted is the magic and the version of docs/formats/encryption.md.
var encrypted = []byte("\xeeWE\x01")

func isEncrypted(r *kgo.Record) bool {
	return bytes.HasPrefix(r.Value, encrypted) ||
		slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return bytes.HasPrefix(h.Value, encrypted) })
}
