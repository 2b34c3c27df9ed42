package v3

import (
	"bytes"
	"encoding/json"
	"math"
	"net/http"
	"strconv"
	"time"

	"weir/services/rest/cluster"
)

// anyValue is a text that a client may also write as a number or a boolean, such as the value of a
// config.
type anyValue string

// UnmarshalJSON implements json.Unmarshaler.
func (v *anyValue) UnmarshalJSON(raw []byte) error {
	if raw[0] == '"' {
		return json.Unmarshal(raw, (*string)(v))
	}
	if raw[0] == '{' || raw[0] == '[' {
		return &json.UnmarshalTypeError{Field: "value", Value: "object or array"}
	}
	*v = anyValue(raw)
	return nil
}

// count is a number that a client may also write as a text, as shell scripts do.
type count int32

// UnmarshalJSON implements json.Unmarshaler.
func (c *count) UnmarshalJSON(raw []byte) error {
	n, err := strconv.ParseInt(string(bytes.Trim(raw, `"`)), 10, 32)
	if err != nil {
		return badRequest("%s is not a 32-bit integer", raw)
	}
	*c = count(n)
	return nil
}

// instant is a time, in ISO 8601 or in seconds since 1970.
type instant time.Time

// UnmarshalJSON implements json.Unmarshaler.
func (i *instant) UnmarshalJSON(raw []byte) error {
	text := string(bytes.Trim(raw, `"`))
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		*i = instant(t)
		return nil
	}
	seconds, err := strconv.ParseFloat(text, 64)
	if err != nil || math.Abs(seconds) > maxSeconds {
		return badRequest("The timestamp %.100s is neither a time such as 2026-01-31T12:00:00Z nor "+
			"a number of seconds", raw)
	}
	*i = instant(time.UnixMilli(int64(math.Round(seconds * 1000))))
	return nil
}

// maxSeconds limits timestamps, so that their milliseconds have 64 bits.
const maxSeconds = math.MaxInt64 / 1000 / 1000

// canStore reports whether the Kafka client can write a timestamp, which it counts in nanoseconds.
// Beyond these years, it would store another one.
func canStore(t time.Time) bool { return t.Year() > 1677 && t.Year() < 2262 }

// errTimestamp refuses times so far away as Kafka refuses them. They come from clients that send
// milliseconds.
var errTimestamp = &apiError{http.StatusInternalServerError, cluster.CodeKafka,
	"The timestamp is out of range. A numeric timestamp is in seconds"}

// formatTime writes a time as Java does, which leaves out milliseconds that are 0.
func formatTime(t time.Time) string {
	t = t.UTC()
	if t.Nanosecond()/int(time.Millisecond) == 0 {
		return t.Format("2006-01-02T15:04:05Z")
	}
	return t.Format("2006-01-02T15:04:05.000Z")
}
