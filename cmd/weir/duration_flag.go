package main

import (
	"errors"
	"time"

	"weir/internal/text/timestamp"
)

// period is a duration flag that also accepts days, such as 1d or 1d12h. It implements pflag.Value.
type period time.Duration

// Set implements pflag.Value.
func (p *period) Set(text string) error {
	d, ok := timestamp.ParseDuration(text)
	if !ok {
		return errors.New("want a duration such as 10m, 12h or 2d")
	}
	*p = period(d)
	return nil
}

// String implements pflag.Value.
func (p *period) String() string { return time.Duration(*p).String() }

// Type implements pflag.Value.
func (p *period) Type() string { return "duration" }

// since is a flag for the time at which something begins: a period before now, a time of today, or
// a date. It implements pflag.Value.
type since struct{ time.Time }

// Set implements pflag.Value. Without a zone, a time is in this machine's.
func (s *since) Set(text string) error {
	t, ok := timestamp.ParseTyped(text, time.Now())
	if !ok {
		return errors.New("must be a duration such as 10m or 2d, or a time such as 14:30 or 2026-01-31T12:00")
	}
	s.Time = t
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
