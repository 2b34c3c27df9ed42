package main

import (
	"errors"
	"time"

	"weir/config"
)

// period is a duration flag that also accepts days, such as 1d or 1d12h. It implements pflag.Value.
type period time.Duration

// Set implements pflag.Value.
func (p *period) Set(text string) error {
	d, err := config.ParsePeriod(text)
	*p = period(d)
	return err
}

// String implements pflag.Value.
func (p *period) String() string { return time.Duration(*p).String() }

// Type implements pflag.Value.
func (p *period) Type() string { return "duration" }

// since is a flag for the time at which something begins: a period before now, or a date with an
// optional time. It implements pflag.Value.
type since struct{ time.Time }

// sinceLayouts are the forms of a date. Without a zone, the time is that of this machine.
var sinceLayouts = []string{
	time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02 15:04:05", "2006-01-02 15:04", "2006-01-02",
}

// Set implements pflag.Value.
func (s *since) Set(text string) error {
	for _, layout := range sinceLayouts {
		if t, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			s.Time = t
			return nil
		}
	}
	var ago period
	if ago.Set(text) != nil || ago < 0 {
		return errors.New("want a duration such as 10m or 2d, or a time such as 2026-01-31T12:00")
	}
	s.Time = time.Now().Add(-time.Duration(ago))
	return nil
}

// String implements pflag.Value.
func (s *since) String() string {
	if s.IsZero() {
		return ""
	}
	return s.Format(time.RFC3339)
}

// Type implements pflag.Value.
func (s *since) Type() string { return "duration" }
