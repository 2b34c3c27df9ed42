package protocol

import (
	"fmt"
	"math"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// MaxString is the maximum length of a string in bytes. As in Kafka, it also applies to flexible
// versions, so that every string that is decoded fits into older versions and stored records.
const MaxString = math.MaxInt16

// ErrTooLong means that a message cannot be encoded. It wraps ErrMalformed.
var ErrTooLong = fmt.Errorf("%w: a field is too long; use strings of at most %d bytes",
	ErrMalformed, MaxString)

// Append appends the encoding of a kmsg message to dst. Use it instead of AppendTo, which returns
// nil if a field is too long. After an error, which wraps ErrTooLong, it returns dst.
//
// An error message can exceed MaxString by quoting a name from the request. Append shortens it in
// m, and sets its code to UNKNOWN_SERVER_ERROR, which Kafka returns in this case.
//
// Differs from Kafka:
//   - if an error message exceeds 32,767 bytes, only its entry gets UNKNOWN_SERVER_ERROR, with a shortened
//     message. Produce keeps its error code. Kafka fails the whole request.
func Append(dst []byte, m interface{ AppendTo([]byte) []byte }) ([]byte, error) {
	if dst == nil {
		dst = []byte{} // or a message without fields would look like a failure
	}
	b := m.AppendTo(dst)
	if b == nil && shortenErrors(reflect.ValueOf(m)) {
		b = m.AppendTo(dst)
	}
	if b == nil {
		return dst, fmt.Errorf("cannot encode %T: %w", m, ErrTooLong)
	}
	return b, nil
}

// AppendRequest is like Append for a whole request frame, with its size and header.
func AppendRequest(dst []byte, f *kmsg.RequestFormatter, q kmsg.Request, correlation int32) ([]byte, error) {
	b := f.AppendRequest(dst, q, correlation)
	if b == nil {
		return dst, fmt.Errorf("cannot encode %T: %w", q, ErrTooLong)
	}
	return b, nil
}

// shortenErrors replaces the errors in v whose messages are too long, and reports whether it found
// any.
func shortenErrors(v reflect.Value) (found bool) {
	switch v = reflect.Indirect(v); {
	case !v.CanSet():
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range v.Len() {
			found = shortenErrors(v.Index(i)) || found
		}
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			text := reflect.Indirect(v.Field(i))
			if text.Kind() != reflect.String || text.Len() <= MaxString {
				found = shortenErrors(v.Field(i)) || found
				continue
			}
			prefix, ok := strings.CutSuffix(v.Type().Field(i).Name, "ErrorMessage")
			if !ok || v.Field(i).Kind() != reflect.Pointer {
				continue
			}
			short := shorten(text.String())
			v.Field(i).Set(reflect.ValueOf(&short)) // other errors may point to the old string
			if code := v.FieldByName(prefix + "ErrorCode"); code.IsValid() {
				code.SetInt(int64(UnknownServerError))
			}
			found = true
		}
	}
	return found
}

// shorten removes the middle of an error message that exceeds MaxString. The reason can be on
// either side of a quoted name.
func shorten(message string) string {
	if len(message) <= MaxString {
		return message
	}
	const keep = 250
	return strings.ToValidUTF8(message[:keep]+"..."+message[len(message)-keep:], "")
}
