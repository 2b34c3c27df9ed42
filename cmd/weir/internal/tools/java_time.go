package tools

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"weir/cmd/weir/internal/tools/flags"
	"weir/internal/text/lazyregexp"
	"weir/internal/text/timestamp"
)

func joinOptions(all []*flags.Option) string { return flags.Names(all) }

// fraction finds the digits after the seconds. Java reads them as a number of milliseconds, however
// many there are: .5 and .0005 are 5 ms.
var fraction = lazyregexp.New(`^(.*\d)\.(\d+)(\D.*)$`)

// parseDatetime reads the value of --to-datetime: YYYY-MM-DDThh:mm:ss.sss, in UTC unless a zone
// follows.
func parseDatetime(text string) (time.Time, error) {
	_, clock, ok := strings.Cut(text, "T")
	if !ok {
		return time.Time{}, errors.New("java.text.ParseException: Error parsing timestamp. It does not contain a 'T' " +
			"according to ISO8601 format")
	}
	if !strings.ContainsAny(clock, "+-Z") {
		text += "Z"
	}
	if m := fraction().FindStringSubmatch(text); m != nil {
		ms, err := strconv.Atoi(m[2])
		for _, layout := range []string{"2006-1-2T15:4:5Z07:00", "2006-1-2T15:4:5Z0700", "2006-1-2T15:4:5Z07"} {
			if parsed, bad := time.Parse(layout, m[1]+m[3]); bad == nil && err == nil && ms < 1000 {
				return parsed.Add(time.Duration(ms) * time.Millisecond), nil
			}
		}
	}
	return time.Time{}, errors.New("java.text.ParseException: Unparseable date: \"" + text + "\"")
}

// parseDuration reads a duration as java.time.Duration does: PnDTnHnMn.nS.
func parseDuration(text string) (time.Duration, error) {
	d, ok := timestamp.ParseJavaDuration(text)
	switch {
	case !ok:
		return 0, errors.New("Text cannot be parsed to a Duration")
	case d.Abs() == timestamp.Overflow:
		return 0, errors.New("Text cannot be parsed to a Duration: overflow")
	}
	return d, nil
}
