package weirtest

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"
)

var (
	routineLine = regexp.MustCompile(`(?m)^\S+ level=(INFO|DEBUG) .*\n?`)
	neededLine  = regexp.MustCompile(`msg="ready: | finding=`)
)

// showFailure prints the log and the summary once, if the test has failed. Routine lines would hide the summary.
func (k *Kafka) showFailure() {
	if !k.t.Failed() || k.isShown.Swap(true) {
		return
	}
	report, responds := k.summary()
	log, _ := k.log.since(k.logStart)
	log = routineLine.ReplaceAllStringFunc(log, func(line string) string {
		if neededLine.MatchString(line) {
			return line
		}
		return ""
	})
	if log != "" {
		report = "log of the Kafka broker:\n" + log + report
	}
	if reportDir != "" {
		if path, err := k.saveReport(); err != nil {
			report += fmt.Sprintf("cannot save the report of the Kafka broker: %v\n", err)
		} else {
			report += "report of the Kafka broker: " + path + "\n"
		}
	}
	if report != "" {
		k.t.Logf("%s", report)
	}
	if os.Getenv("WEIR_KEEP_FAILED") == "1" && responds {
		console, _, _ := strings.Cut(k.ControlURL, "/control/")
		pause(fmt.Sprintf("%s has failed\n%s\nWEIR_KEEP_FAILED: the broker keeps running. Its console is at %s\n",
			k.t.Name(), report, console))
	}
}

// summary returns the broker's summary, and whether the broker responds. It waits only briefly: the broker may be
// stopped or frozen.
func (k *Kafka) summary() (text string, responds bool) {
	var found struct{ Text string }
	err := post(k.ControlURL+"/summary/get?timeout_ms=2000", 3*time.Second, Fields{}, &found)
	if found.Text != "" {
		return "summary of the Kafka broker:\n" + found.Text, true
	}
	return "", !errors.As(err, new(*url.Error))
}

// pause prints a text, and waits until the user interrupts. It prefers the terminal, because go test holds
// back the output of several packages.
func pause(text string) {
	out, err := os.OpenFile("/dev/tty", os.O_WRONLY, 0)
	if err != nil {
		out = os.Stderr
	}
	_, _ = fmt.Fprintf(out, "%sPress Ctrl-C to end the tests.\n", text) // there is no other place to report to
	// Unlike an empty select, a timer keeps the runtime from reporting a deadlock.
	for {
		time.Sleep(time.Hour)
	}
}
