package metrics

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Family is a metric with its name, type, labels and help text. A test copies them to
// docs/reference/metrics.md.
type Family struct {
	Name, Type, Labels, Help string

	write func(p *page, s *Snapshot)
}

// hasPartitions reports whether the metric has a value for each partition.
func (f *Family) hasPartitions() bool {
	return slices.Contains(strings.Split(f.Labels, ", "), "partition")
}

// Write writes the metrics of a snapshot in Prometheus' text format. Metrics without a value are
// left out.
func Write(w io.Writer, s *Snapshot) error {
	s.prepare()
	p := &page{out: w}
	for _, list := range slices.Concat(weirFamilies, kafkaFamilies) {
		for i := range list {
			if s.OmitPartitions && list[i].hasPartitions() {
				continue
			}
			p.family = &list[i]
			p.hasHeader = false
			list[i].write(p, s)
		}
	}
	return p.flush(0)
}

// page writes a page of metrics. With 10,000 partitions, the page has 200,000 lines, so no memory
// is allocated for each line.
type page struct {
	out       io.Writer
	buf       []byte
	family    *Family
	hasHeader bool // whether the HELP and TYPE lines of the family are written
	err       error
}

// writeValue writes a value with labels in the form that the function labels returns.
func (p *page) writeValue(labels string, value float64) { p.writeLine("", labels, "", value) }

// writeLine writes a line. It appends suffix to the name, and more to the labels.
func (p *page) writeLine(suffix, labels, more string, value float64) {
	if !p.hasHeader {
		p.hasHeader = true
		p.buf = append(append(append(append(p.buf, "# HELP "...), p.family.Name...), ' '),
			p.family.Help...)
		p.buf = append(append(append(append(p.buf, "\n# TYPE "...), p.family.Name...), ' '),
			p.family.Type...)
		p.buf = append(p.buf, '\n')
	}
	p.buf = append(append(p.buf, p.family.Name...), suffix...)
	if labels != "" || more != "" {
		p.buf = append(append(p.buf, '{'), labels...)
		if labels != "" && more != "" {
			p.buf = append(p.buf, ',')
		}
		p.buf = append(append(p.buf, more...), '}')
	}
	p.buf = append(p.buf, ' ')
	if value == math.Trunc(value) && math.Abs(value) < 1<<53 {
		p.buf = strconv.AppendInt(p.buf, int64(value), 10)
	} else {
		p.buf = strconv.AppendFloat(p.buf, value, 'g', -1, 64)
	}
	p.buf = append(p.buf, '\n')
	p.flush(64 << 10)
}

// flush writes the buffer to the output if it is longer than keep.
func (p *page) flush(keep int) error {
	if len(p.buf) > keep {
		if p.err == nil {
			_, p.err = p.out.Write(p.buf)
		}
		p.buf = p.buf[:0]
	}
	return p.err
}

// escaper escapes the value of a label.
var escaper = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)

// labels formats names and values for a page: topic="orders",partition="3".
func labels(pairs ...string) string {
	var b strings.Builder
	for i := 0; i < len(pairs); i += 2 {
		if i > 0 {
			b.WriteByte(',')
		}
		value := validLabel(pairs[i+1])
		b.WriteString(pairs[i] + `="` + escaper.Replace(value) + `"`)
	}
	return b.String()
}

// validLabel returns valid UTF-8, and keeps different values different, because duplicate series are
// invalid. An invalid byte becomes U+FFFD and two hex digits, and U+FFFD itself is doubled.
func validLabel(value string) string {
	if !strings.ContainsRune(value, utf8.RuneError) {
		return value
	}
	var b strings.Builder
	for i, r := range value {
		b.WriteRune(r)
		if strings.HasPrefix(value[i:], "\uFFFD") {
			b.WriteRune(r)
		} else if r == utf8.RuneError {
			fmt.Fprintf(&b, "%02x", value[i])
		}
	}
	return b.String()
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
