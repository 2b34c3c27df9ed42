package commands

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// progress shows the number of records that a command has handled, on a terminal.
type progress struct {
	mu      sync.Mutex
	out     io.Writer // nil if there is no terminal
	verb    string
	began   time.Time
	shown   time.Time
	printed bool
	records int64
	bytes   int64
}

func newProgress(out io.Writer, verb string) *progress {
	p := &progress{verb: verb, began: time.Now()}
	p.shown = p.began
	if Terminal(out) {
		p.out = out
	}
	return p
}

// add counts a record. The line appears after a second, and changes five times a second.
func (p *progress) add(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.records++
	p.bytes += int64(bytes)
	if p.out == nil || p.records%64 != 0 && p.records > 1000 {
		return
	}
	now := time.Now()
	if now.Sub(p.began) > time.Second && now.Sub(p.shown) > 200*time.Millisecond {
		p.shown = now
		p.printed = true
		fmt.Fprintf(p.out, "\r%s, %.0f records/s \x1b[K",
			p.text(), float64(p.records)/now.Sub(p.began).Seconds())
	}
}

func (p *progress) text() string {
	return fmt.Sprintf("%d records %s, %.1f MB", p.records, p.verb, float64(p.bytes)/1e6)
}

// clear removes the line until the next one.
func (p *progress) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.printed {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
}
