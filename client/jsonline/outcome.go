package jsonline

import (
	"errors"
	"fmt"
	"slices"
	"sort"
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

	first, last int // the lines that were sent
	// open has, in ascending order, all lines that are not acknowledged, and some that are.
	open    []sentLine
	next    int // the index in open after that of the last result, where the next one probably is
	failed  int // the first line with an error, or 0
	failure error
}

// sentLine is a line that was handed to the producer.
type sentLine struct {
	line     int
	previous int // the line that was sent before it; those in between are blank
	done     bool
	err      error
}

func (l sentLine) isAcknowledged() bool { return l.done && l.err == nil }

// Sent records that a line was handed to the producer. Lines are sent in ascending order.
func (o *Outcome) Sent(line int) {
	if o.first == 0 {
		o.first, o.last = line, line-1
	}
	if len(o.open) == cap(o.open) {
		o.open = slices.DeleteFunc(o.open, sentLine.isAcknowledged)
		o.open = slices.Grow(o.open, len(o.open)) // so that the next pass is as far away as this one was long
	}
	o.open, o.last = append(o.open, sentLine{line: line, previous: o.last}), line
}

// Done records the producer's result for a line that was sent.
func (o *Outcome) Done(line int, err error) {
	i := o.next
	if i >= len(o.open) || o.open[i].line != line {
		i = sort.Search(len(o.open), func(i int) bool { return o.open[i].line >= line })
	}
	o.open[i].done, o.open[i].err, o.next = true, err, i+1
	if err == nil {
		o.Acknowledged++
	} else if o.failed == 0 || line < o.failed {
		o.failed, o.failure = line, err
	}
}

// Oldest returns the first line that has no result yet, or 0.
func (o *Outcome) Oldest() int {
	for _, l := range o.open {
		if !l.done {
			return l.line
		}
	}
	return 0
}

// Failure returns the first line with an error and that error, or 0 and nil.
func (o *Outcome) Failure() (line int, err error) { return o.failed, o.failure }

// Blame names the lines that have the error of Failure. A broker rejects a batch as a whole, so it
// is not known which of several lines is the cause.
func (o *Outcome) Blame() string {
	cause := o.failure
	if code, ok := errors.AsType[*kerr.Error](cause); ok {
		cause = code
	}
	var lines ranges
	for _, l := range o.open {
		if errors.Is(l.err, cause) {
			lines.add(l.previous, l.line, l.line)
		}
	}
	const most = 5 // the cause follows in the same line, and Report has all ranges
	if len(lines) > most {
		return lines[:most].format(o.Unit) + " and more"
	}
	return lines.format(o.Unit)
}

// Verdict is Blame with what became of the lines, such as "line 2 was rejected".
func (o *Outcome) Verdict() string {
	switch lines := o.Blame(); {
	case !isRejection(o.failure):
		return lines + " failed"
	case strings.HasPrefix(lines, o.Unit+"s"):
		return lines + " were rejected"
	default:
		return lines + " was rejected"
	}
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
	for _, l := range o.open {
		if l.isAcknowledged() {
			continue
		}
		acknowledged.add(next-1, next, l.previous)
		if isRejection(l.err) {
			rejected.add(l.previous, l.line, l.line)
		} else {
			unknown.add(l.previous, l.line, l.line)
		}
		next = l.line + 1
	}
	acknowledged.add(next-1, next, o.last)
	if more {
		rejected.add(o.last, o.last+1, endOfInput)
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

// add adds a range. It extends the last one if that ends with the previous record's line.
func (r *ranges) add(previous, from, to int) {
	switch n := len(*r); {
	case from > to:
	case n > 0 && (*r)[n-1][1] == previous:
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
