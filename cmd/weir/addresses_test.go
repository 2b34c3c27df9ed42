package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"weir/broker/brokertest"
)

// closedPort is an address where nothing listens. Unlike a port that was free a moment ago, no
// other test can get it.
const closedPort = "127.0.0.1:1"

// The commands that look at a cluster take -b and several addresses, and go on with the first
// broker that answers.
func TestSeveralAddresses(t *testing.T) {
	server := brokertest.Start(t).Addr()
	both := closedPort + "," + server
	for _, line := range []string{"cluster status", "doctor", "topics"} {
		var out, errs bytes.Buffer
		args := append(strings.Fields(line), "-b", both)
		if code := run(args, process{out: &out, err: &errs}); code != 0 {
			t.Errorf("weir %s: exit code %d\n%s%s", line, code, out.String(), errs.String())
		}
	}
}

func TestPeriod(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"10m": 10 * time.Minute, "1d": 24 * time.Hour, "2d12h": 60 * time.Hour, "0": 0, "d": -1, "": -1, "1day": 24 * time.Hour, "1month": -1,
		"-1d": -1,
	} {
		var p period
		err := p.Set(text)
		if want < 0 && err == nil || want >= 0 && (err != nil || time.Duration(p) != want) {
			t.Errorf("%q is %v, %v; want %v", text, time.Duration(p), err, want)
		}
	}
}
