package readable

import (
	"fmt"
	"math"
	"time"

	"weir/schema/avro"
)

const (
	day         = 24 * time.Hour
	timeLayout  = "15:04:05.999999999"
	localLayout = time.DateOnly + "T" + timeLayout
	// The years 1 to 9999, in seconds since 1970.
	firstSecond, endSecond = -62135596800, 253402300800
)

// sampleTime is the time in samples and in the examples of error messages.
var sampleTime = time.Date(2025, 1, 31, 12, 30, 0, 0, time.UTC)

// A clock is a logical type that counts units since 1970 or since midnight.
type clock struct {
	unit        time.Duration
	layout      string
	first, last int64 // the values that the layout can express
}

var clocks = map[string]*clock{
	"date":                   {day, time.DateOnly, firstSecond / 86400, endSecond/86400 - 1},
	"time-millis":            {time.Millisecond, timeLayout, 0, 86400e3 - 1},
	"time-micros":            {time.Microsecond, timeLayout, 0, 86400e6 - 1},
	"timestamp-millis":       {time.Millisecond, time.RFC3339Nano, firstSecond * 1e3, endSecond*1e3 - 1},
	"timestamp-micros":       {time.Microsecond, time.RFC3339Nano, firstSecond * 1e6, endSecond*1e6 - 1},
	"timestamp-nanos":        {time.Nanosecond, time.RFC3339Nano, math.MinInt64, math.MaxInt64},
	"local-timestamp-millis": {time.Millisecond, localLayout, firstSecond * 1e3, endSecond*1e3 - 1},
	"local-timestamp-micros": {time.Microsecond, localLayout, firstSecond * 1e6, endSecond*1e6 - 1},
	"local-timestamp-nanos":  {time.Nanosecond, localLayout, math.MinInt64, math.MaxInt64},
}

// clockOf returns the logical type of an int or a long, or nil if it has none that it can hold.
func clockOf(t *avro.Type) *clock {
	logical, _ := t.Property("logicalType").Text()
	if c := clocks[logical]; c != nil && (t.Kind == avro.Long || c.last <= math.MaxInt32) {
		return c
	}
	return nil
}

func (c *clock) toTime(n int64) time.Time {
	if c.unit == day {
		return time.Unix(n*86400, 0).UTC()
	}
	perSecond := int64(time.Second / c.unit)
	return time.Unix(n/perSecond, n%perSecond*int64(c.unit)).UTC()
}

func (c *clock) read(v *node) (int64, error) {
	at, err := parseTime(c.layout, v.text)
	if err != nil {
		return 0, expected(fmt.Sprintf("a value such as %q", sampleTime.Format(c.layout)), v)
	}
	if c.layout == timeLayout {
		at = at.AddDate(1970, 0, 0)
	}
	if c.unit == day {
		return at.Unix() / 86400, nil
	}
	if time.Duration(at.Nanosecond())%c.unit != 0 {
		return 0, expected(fmt.Sprintf("a time with a precision of %v", c.unit), v)
	}
	n := at.Unix()*int64(time.Second/c.unit) + int64(at.Nanosecond())/int64(c.unit)
	if !c.toTime(n).Equal(at) { // only nanoseconds overflow
		return 0, expected("a time in the years 1678 to 2261", v)
	}
	return n, nil
}
