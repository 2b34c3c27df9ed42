package timestamp

import (
	"math"
	"strconv"
	"strings"
	"time"

	"weir/internal/text/lazyregexp"
)

const day = 24 * time.Hour

// units omits months and years, whose lengths vary.
var units = map[time.Duration]string{
	time.Millisecond: "ms", time.Second: "s sec secs second seconds", time.Minute: "m min mins minute minutes",
	time.Hour: "h hr hrs hour hours", day: "d day days", 7 * day: "w wk wks week weeks",
}

var term = lazyregexp.New(`^(\d+(?:\.\d+)?) ?([a-zA-Z]+) ?`)

// ParseDuration parses a duration as Go (1h30m), ISO 8601 (PT90M) or a person (1 hour 30 min) writes it.
func ParseDuration(text string) (time.Duration, bool) {
	if d, ok := parseGoDuration(text); ok {
		return d, true
	}
	// Before ISO 8601's T, and in other tools, M is a month.
	if iso, ok := strings.CutPrefix(text, "P"); ok {
		days, clock, _ := strings.Cut(iso, "T")
		text = days + strings.ToLower(clock)
	}
	sum := 0.0
	for isFirst := true; isFirst || text != ""; isFirst = false {
		found := term().FindStringSubmatch(text)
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
		sum, text = sum+math.Round(n*float64(unit)), text[len(found[0]):]
	}
	return time.Duration(sum), sum < math.MaxInt64
}

// parseGoDuration is time.ParseDuration after an optional number of days, as in 1d12h.
func parseGoDuration(text string) (time.Duration, bool) {
	number, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		number, rest = "0", text
	} else if rest == "" {
		rest = "0"
	}
	days, notDays := strconv.ParseInt(number, 10, 16)
	d, err := time.ParseDuration(rest)
	return time.Duration(days)*day + d, notDays == nil && days >= 0 && err == nil
}

// Overflow is what ParseJavaDuration returns, with a sign, for about 146 years and more.
const Overflow time.Duration = 1 << 62

var javaDuration = lazyregexp.New(`(?i)^([-+]?)P(?:([-+]?[0-9]+)D)?` +
	`(T(?:([-+]?[0-9]+)H)?(?:([-+]?[0-9]+)M)?(?:([-+]?[0-9]+(?:[.,][0-9]{0,9})?)S)?)?$`)

// ParseJavaDuration accepts what java.time.Duration does: PnDTnHnMn.nS, in which each part can have a sign.
func ParseJavaDuration(text string) (time.Duration, bool) {
	m := javaDuration().FindStringSubmatch(text)
	if m == nil || m[2]+m[4]+m[5]+m[6] == "" || strings.EqualFold(m[3], "T") {
		return 0, false
	}
	sum := 0.0
	for i, unit := range [...]time.Duration{2: day, 4: time.Hour, 5: time.Minute, 6: time.Second} {
		if unit != 0 && m[i] != "" {
			n, _ := strconv.ParseFloat(strings.Replace(m[i], ",", ".", 1), 64) // matches the pattern
			sum += math.Round(n * float64(unit))
		}
	}
	if m[1] == "-" {
		sum = -sum
	}
	return time.Duration(max(-float64(Overflow), min(sum, float64(Overflow)))), !math.IsNaN(sum)
}
