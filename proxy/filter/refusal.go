package filter

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/refusal"
)

// Refusal returns the response that rejects a whole request. It contains everything that the
// request names, with the error code.
func Refusal(req kmsg.Request, code protocol.Code, why string) kmsg.Response {
	return refusal.Of(req, code, why)
}

// Spoil replaces every error code in a response.
func Spoil(resp kmsg.Response, code protocol.Code) {
	replaceCodes(reflect.ValueOf(resp).Elem(), int64(code))
}

func replaceCodes(v reflect.Value, code int64) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			replaceCodes(v.Index(i), code)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Field(i)
			if v.Type().Field(i).Name == "ErrorCode" {
				f.SetInt(code)
			} else if f.CanSet() {
				replaceCodes(f, code)
			}
		}
	}
}
