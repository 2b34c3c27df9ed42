package console

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the image and Windows have no database of time zones

	"weir/client/where"
	"weir/internal/text/timestamp"
)

// query says which records of a topic a page shows. It is the query of the address.
type query struct {
	Order     string // newest, oldest, live, offset or time
	At        string // an offset or a time
	Partition string // "" for all
	Key       string // the whole key
	Text      string // a part of the key, the value or a header
	Where     string // conditions for fields
	Columns   string // paths of fields, see parseColumns
	Until     string // records are older than this time
	UntilZone string // replaces Zone for Until, in links that have no zone name
	Next      string // where an earlier page has stopped: offsets by partition, separated by dots
	Zone      string // minutes from the browser's time to UTC, and perhaps a comma and the zone's name
	Looked    int64  // records that the pages before this one have searched in vain
	Skipped   bool   // those pages could not decode some of them
	AsStored  bool   // those pages have searched some binary data only as it is stored
	Found     int64  // matches on the pages before this one
	Partial   bool   // those pages have passed records without knowing whether they match
	Stopped   bool   // the user has stopped the search

	now        time.Time // of the first page, so that 10m means the same on later ones
	partition  int32     // -1 for all
	offset     int64
	since      time.Time
	until      time.Time
	conditions *where.Filter // nil for none
	undecoded  *undecoded    // by filter
	columns    []*where.Path
}

func parseQuery(v url.Values, now time.Time) (q query, err error) {
	q = query{Order: v.Get("order"), At: strings.TrimSpace(v.Get("at")), Partition: v.Get("partition"),
		Key:  v.Get("key"),
		Text: v.Get("text"), Where: strings.TrimSpace(v.Get("where")), Next: v.Get("next"), Zone: v.Get("zone"),
		Columns: strings.TrimSpace(v.Get("columns")), Until: strings.TrimSpace(v.Get("until")),
		UntilZone: v.Get("until-zone"), Stopped: v.Get("stopped") != "", Skipped: v.Has("skipped"),
		Partial: v.Has("partial"), AsStored: v.Has("stored"), now: now}
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(v.Get(name), 10, 64) // only the console's links have these
		return min(max(n, 0), 1<<60)
	}
	q.Looked, q.Found = number("looked"), number("found")
	if ms := number("now"); ms > 0 {
		q.now = time.UnixMilli(ms)
	}
	if q.partition, err = parsePartition(q.Partition); err != nil {
		return q, err
	}
	if q.conditions, err = where.Parse(q.Where); err != nil {
		return q, invalid("%s", sentence(err.Error()))
	}
	if q.columns, err = parseColumns(q.Columns, q.conditions); err != nil {
		return q, err
	}
	switch q.Order {
	case "":
		q.Order = "newest"
	case "newest", "oldest", "live":
	case "offset":
		var ok bool
		if q.offset, ok = parseOffset(q.At); !ok {
			return q, invalid("Enter an offset, such as 1200, in the field beside “from offset”.")
		}
	case "time":
		if q.since, err = parseTime(q.At, q.Zone, q.now); err != nil {
			return q, invalid("Enter a time in the field beside “from time”: %s.", timeExamples)
		}
	default:
		return q, invalid("%s is not a valid sort order.", safe(q.Order))
	}
	err = q.parseUntil()
	return q, err
}

func (q *query) parseUntil() (err error) {
	if q.Until == "" {
		return nil
	}
	q.until, err = parseTime(q.Until, cmp.Or(q.UntilZone, q.Zone), q.now)
	switch {
	case err != nil:
		return invalid("Enter a time in “Until”: %s.", timeExamples)
	case q.Order == "live":
		return invalid("A live list has no end. Clear “Until”, or choose another order.")
	case !q.until.After(q.since):
		return invalid("“Until” must be later than the time at which the list starts.")
	}
	return nil
}

// parseOffset reads an offset, also with the spaces between thousands that pages show.
func parseOffset(text string) (offset int64, ok bool) {
	groups := strings.Fields(text)
	for i, digits := range groups {
		if i > 0 && (len(digits) != 3 || len(groups[0]) > 3) {
			return 0, false
		}
	}
	offset, err := strconv.ParseInt(strings.Join(groups, ""), 10, 64)
	return offset, err == nil && offset >= 0
}

// parsePartition reads the number of a partition. Without a number, it returns -1.
func parsePartition(text string) (int32, error) {
	if text == "" {
		return -1, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 0 {
		return -1, invalid("%s is not a partition number.", safe(text))
	}
	return int32(n), nil
}

const timeExamples = "10m for ten minutes ago, 14:30 for today, or 2026-01-31 14:30"

// parseTime reads a time of the browser's time zone, or a time before now such as 10m.
func parseTime(text, zone string, now time.Time) (time.Time, error) {
	offset, name, _ := strings.Cut(zone, ",")
	location, err := time.LoadLocation(name)
	if err != nil || name == "" {
		minutes, _ := strconv.Atoi(offset)
		location = time.FixedZone("", -min(max(minutes, -24*60), 24*60)*60)
	}
	if t, ok := timestamp.ParseTyped(text, now.In(location)); ok {
		return t, nil
	}
	return time.Time{}, invalid("Enter a time: %s.", timeExamples)
}

// ZonedAt returns At so that it means the same in every time zone.
func (q *query) ZonedAt() string { return withUTCOffset(q.At, q.Zone, q.now) }

// ZonedUntil returns Until likewise.
func (q *query) ZonedUntil() string {
	return withUTCOffset(q.Until, cmp.Or(q.UntilZone, q.Zone), q.now)
}

// withUTCOffset adds the date and the UTC offset to a typed time that depends on its zone. Other text stays as it is.
func withUTCOffset(text, zone string, now time.Time) string {
	t, err := parseTime(text, zone, now)
	inUTC, _ := parseTime(text, "0", now)
	elsewhere, _ := parseTime(text, "1", now)
	if err != nil || inUTC.Equal(elsewhere) {
		return text
	}
	if t.Second() == 0 && t.Nanosecond() == 0 {
		return t.Format("2006-01-02 15:04-07:00")
	}
	return t.Format("2006-01-02 15:04:05.999999999-07:00")
}

// address returns the address of the page for a query with some values changed.
func (q *query) address(topic string, change ...string) string {
	v := url.Values{}
	for name, value := range map[string]string{"order": q.Order, "at": q.At, "partition": q.Partition, "key": q.Key,
		"text": q.Text, "where": q.Where, "zone": q.Zone, "columns": q.Columns, "until": q.Until,
		"until-zone": q.UntilZone} {
		if value != "" {
			v.Set(name, value)
		}
	}
	if mayHaveTime := q.Order == "time" || q.Until != "" || q.Where != ""; mayHaveTime {
		v.Set("now", strconv.FormatInt(q.now.UnixMilli(), 10))
	}
	for i := 0; i < len(change); i += 2 {
		v.Set(change[i], change[i+1])
	}
	return "/topics/" + topic + "?" + v.Encode()
}

// addressOf is address for a route below the topic's page, such as "file".
func (q *query) addressOf(topic, route string, change ...string) string {
	return strings.Replace(q.address(topic, change...), "?", "/"+route+"?", 1)
}
