package jsonline

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Outcome tracks what became of the lines of an input that were handed to a producer, in memory
// that does not grow with the acknowledged lines. Partitions fail independently, so lines after a
// failed one can be acknowledged. The caller synchronizes the calls.
type Outcome struct {
	Unit         string // what the numbers count: "line", or "element" of an array
	Acknowledged int    // records

	first, last int           // the lines that were sent
	open        map[int]error // those that are not acknowledged; nil while a line is in flight
	failed      int           // the first line with an error, or 0
}

// Sent records that a line was handed to the producer. Lines are sent in ascending order.
func (o *Outcome) Sent(line int) {
	if o.open == nil {
		o.open, o.first = map[int]error{}, line
	}
	o.open[line], o.last = nil, line
}

// Done records the producer's result for a line.
func (o *Outcome) Done(line int, err error) {
	if err == nil {
		delete(o.open, line)
		o.Acknowledged++
		return
	}
	o.open[line] = err
	if o.failed == 0 || line < o.failed {
		o.failed = line
	}
}

// Oldest returns the first line that has no result yet, or 0.
func (o *Outcome) Oldest() (oldest int) {
	for line, err := range o.open {
		if err == nil && (oldest == 0 || line < oldest) {
			oldest = line
		}
	}
	return oldest
}

// Failure returns the first line with an error and that error, or 0 and nil.
func (o *Outcome) Failure() (line int, err error) { return o.failed, o.open[o.failed] }

// Blame names the lines that have the error of Failure. A broker rejects a batch as a whole, so it
// is not known which of several lines is the cause.
func (o *Outcome) Blame() string {
	cause := o.open[o.failed]
	if code, ok := errors.AsType[*kerr.Error](cause); ok {
		cause = code
	}
	var lines ranges
	for _, line := range slices.Sorted(maps.Keys(o.open)) {
		if errors.Is(o.open[line], cause) {
			lines.add(line, line)
		}
	}
	return lines.format(o.Unit)
}

// Report returns three sentences: which lines were acknowledged, which were not written, and which
// are unknown. before means that the lines before the first one were acknowledged earlier; more,
// that the input continues after the last line that was sent.
func (o *Outcome) Report(before, more bool) []string {
	var acknowledged, rejected, unknown ranges
	next := max(o.first, 1)
	if before {
		next = 1
	}
	for _, line := range slices.Sorted(maps.Keys(o.open)) {
		acknowledged.add(next, line-1)
		if isRejection(o.open[line]) {
			rejected.add(line, line)
		} else {
			unknown.add(line, line)
		}
		next = line + 1
	}
	acknowledged.add(next, o.last)
	if more {
		rejected.add(o.last+1, endOfInput)
	}
	return []string{
		"acknowledged: " + acknowledged.format(o.Unit),
		"not written: " + rejected.format(o.Unit),
		"unknown (may or may not be written): " + unknown.format(o.Unit),
	}
}

// isRejection reports whether an error proves that a record is not in the log. After a timeout or a
// lost connection, it can be.
func isRejection(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && slices.Contains([]*kerr.Error{
		kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.CorruptMessage,
		kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.InvalidTopicException,
		kerr.PolicyViolation, kerr.UnsupportedCompressionType, kerr.UnsupportedForMessageFormat,
	}, code)
}

// ranges are ascending, inclusive ranges of lines.
type ranges [][2]int

const endOfInput = int(^uint(0) >> 1)

func (r *ranges) add(from, to int) {
	switch n := len(*r); {
	case from > to:
	case n > 0 && (*r)[n-1][1] == from-1:
		(*r)[n-1][1] = to
	default:
		*r = append(*r, [2]int{from, to})
	}
}

func (r ranges) format(unit string) string {
	if len(r) == 0 {
		return "none"
	}
	parts := make([]string, len(r))
	for i, lines := range r {
		switch lines[1] {
		case lines[0]:
			parts[i] = strconv.Itoa(lines[0])
		case endOfInput:
			parts[i] = fmt.Sprintf("%d to the end", lines[0])
		default:
			parts[i] = fmt.Sprintf("%d-%d", lines[0], lines[1])
		}
	}
	if len(r) > 1 || r[0][0] != r[0][1] {
		unit += "s"
	}
	return unit + " " + strings.Join(parts, ", ")
}
