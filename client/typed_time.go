package client

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"weir/client/internal/timestamp"
	"weir/config"
)

// ParseTime parses a time that a person has typed: a duration before now such as 10m or 2 days ago, a time
// of today such as 14:30, or a date with an optional time. The default zone is now's.
func ParseTime(text string, now time.Time) (t time.Time, ok bool) {
	if ago, ok := parseAgo(text); ok {
		return now.Add(-ago), ago >= 0
	}
	if strings.Contains(text, ":") && !timestamp.HasDate(text) {
		text = now.Format(time.DateOnly) + "T" + text
	}
	parsed, ok := timestamp.Parse(text, now.Location())
	switch {
	case !ok || !isZoneName(parsed.Rest):
		return time.Time{}, false
	case parsed.HasOffset && parsed.Offset != 0:
		return parsed.In(time.FixedZone("", parsed.Offset)), true
	}
	return parsed.Time, true
}

// isZoneName reports whether the text after a UTC offset can be ignored, unlike " PM" or " - 1h".
func isZoneName(text string) bool {
	return text == "" || text[0] == '[' && strings.IndexByte(text, ']') == len(text)-1 ||
		len(text) > len(" PM") && strings.TrimFunc(text[1:], unicode.IsUpper) == ""
}

// units omits months and years, whose lengths vary.
var units = map[time.Duration]string{
	time.Millisecond: "ms", time.Second: "s sec secs second seconds", time.Minute: "m min mins minute minutes",
	time.Hour: "h hr hrs hour hours", 24 * time.Hour: "d day days", 7 * 24 * time.Hour: "w wk wks week weeks",
}

// parseAgo parses a duration as Go (1h30m), ISO 8601 (PT90M) or a person (1 hour 30 min ago) writes it.
func parseAgo(text string) (time.Duration, bool) {
	if d, err := config.ParsePeriod(text); err == nil {
		return d, true
	}
	// Before ISO 8601's T, and in other tools, M is a month.
	if iso, ok := strings.CutPrefix(text, "P"); ok {
		days, clock, _ := strings.Cut(iso, "T")
		text = days + strings.ToLower(clock)
	}
	rest, sum := strings.TrimSuffix(text, " ago"), 0.0
	term := regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([a-zA-Z]+) ?`)
	for isFirst := true; isFirst || rest != ""; isFirst = false {
		found := term.FindStringSubmatch(rest)
		if found == nil || found[2] == "M" {
			return 0, false
		}
		var unit time.Duration
		for length, names := range units {
			if strings.Contains(" "+names+" ", " "+strings.ToLower(found[2])+" ") {
				unit = length
			}
		}
		n, err := strconv.ParseFloat(found[1], 64)
		if unit == 0 || err != nil {
			return 0, false
		}
		sum, rest = sum+n*float64(unit), rest[len(found[0]):]
	}
	return time.Duration(sum), sum < math.MaxInt64
}
