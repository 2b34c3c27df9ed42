package jsonline

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestWarnsOnce(t *testing.T) {
	var kinds []string
	p := Parser{Retention: time.Hour, Warn: func(kind, _ string) { kinds = append(kinds, kind) }}
	for _, line := range []string{`{"value":1}`, `{"value":1,"a":1}`, `{"value":1,"b":1}`,
		`{"value":1,"time":"2020-01-01T00:00:00Z"}`, `{"value":1,"ts":1769857200}`, `{"value":1,"ts":1769857201}`} {
		if _, err := p.Parse([]byte(line), &kgo.Record{}); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"unknown", "retention", "seconds"}; !slices.Equal(kinds, want) {
		t.Errorf("got the warnings %v, want %v", kinds, want)
	}
}

func TestSchemaNeedsEncoder(t *testing.T) {
	for _, line := range []string{`{"value":{"n":1},"valueSchema":2}`, `{"key":"k","keySchema":2,"value":"v"}`} {
		if err := parse([]byte(line), &kgo.Record{}); !errors.Is(err, ErrNoEncoder) {
			t.Errorf("%s: got the error %v", line, err)
		}
	}
}

func TestOutcome(t *testing.T) {
	o := Outcome{Unit: "line"}
	for line := 1; line <= 9; line++ {
		o.Sent(line)
	}
	for line, err := range map[int]error{1: nil, 2: nil, 3: kerr.InvalidRecord, 4: kerr.InvalidRecord, 5: nil,
		6: context.DeadlineExceeded, 8: nil, 9: kerr.MessageTooLarge} {
		o.Done(line, err)
	}
	const want = "acknowledged: lines 1-2, 5, 8; not written: lines 3-4, 9 to the end; " +
		"unknown (may or may not be written): lines 6-7"
	if got := strings.Join(o.Report(false, true), "; "); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
	if o.Blame() != "lines 3-4" || o.Oldest() != 7 || o.Acknowledged != 4 {
		t.Errorf("blames %s, waits for %d, acknowledged %d", o.Blame(), o.Oldest(), o.Acknowledged)
	}
}
