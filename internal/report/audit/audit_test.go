package audit

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type line struct {
	Event
	Count int
}

type lines []line

func (l *lines) Write(b []byte) (int, error) {
	*l = append(*l, line{})
	return len(b), json.Unmarshal(b, &(*l)[len(*l)-1])
}

func TestRepetitionsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got lines
		l := New(slog.New(slog.NewJSONHandler(&got, nil)))
		for port := range 5 {
			l.Denied(Event{Address: "10.0.0.1:" + strconv.Itoa(port)})
		}
		time.Sleep(window) // until the summary
		synctest.Wait()
		want := lines{{Event{Address: "10.0.0.1:0", Result: denied}, 0}, {Event{Address: "10.0.0.1", Result: denied}, 4}}
		if !slices.Equal(got, want) || l.denials.timer != nil || l.denials.counts != nil {
			t.Errorf("got %+v with timer %v, want %+v and no state", got, l.denials.timer, want)
		}
	})
}

func TestFloodHidesNothingSilently(t *testing.T) {
	const n = 5000
	for _, clients := range []int{1, 50, n} {
		synctest.Test(t, func(t *testing.T) {
			var got lines
			l := New(slog.New(slog.NewJSONHandler(&got, nil)))
			for i := range n {
				l.Denied(Event{Principal: strconv.Itoa(i % clients), Resource: strconv.Itoa(i)})
			}
			l.Denied(Event{Principal: "other"})
			if clients < maxClients && got[len(got)-1].Principal != "other" {
				t.Errorf("%d clients hide another one", clients)
			}
			if kept := len(l.denials.counts); kept > maxEvents+2*maxClients+1 {
				t.Errorf("%d clients: %d events are kept", clients, kept)
			}
			l.Close()
			total := 0
			for _, x := range got {
				total += max(1, x.Count)
			}
			if total != n+1 {
				t.Errorf("%d clients: the lines stand for %d events, want %d", clients, total, n+1)
			}
		})
	}
}

func TestEachChangeIsOneBoundedLine(t *testing.T) {
	var out bytes.Buffer
	l := New(slog.New(slog.NewTextHandler(&out, nil)))
	const n = 2 * maxPerClient
	for i := range n {
		l.Change(Event{Resource: "a\n\x1b" + strings.Repeat("é", 1<<14), Result: []string{OK, Unknown}[i%2]})
	}
	if s := out.String(); strings.Count(s, "\n") != n || len(s) > 2*n*MaxField || strings.Contains(s, "\x1b") {
		t.Errorf("got %d bytes: %.200q", len(s), s)
	}
}
