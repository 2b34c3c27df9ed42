package logging

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"

	"weir/broker/internal/request/api"
	"weir/internal/report/audit"
)

// The names of a broker's loggers. As in Log4j, a logger without a level of its own has the level
// of its closest ancestor: weir.broker for weir.broker.api, and root for weir.broker.
const (
	Audit      = audit.LoggerName
	Broker     = "weir.broker"
	Requests   = "weir.broker.api"
	Replicas   = "weir.broker.replica"
	Controller = "weir.controller"
	Membership = "weir.membership"
	WAL        = "weir.wal"
)

// Loggers has the named loggers of one broker, with their levels (KIP-412). They all write to the
// same handler.
type Loggers struct {
	to    slog.Handler
	named map[string]*level // read-only after New
}

// level is the level of one logger.
type level struct {
	own    atomic.Pointer[slog.Level] // nil: the parent's level applies
	parent *level                     // nil: root
}

func (l *level) effective() slog.Level {
	for {
		if own := l.own.Load(); own != nil || l.parent == nil {
			return *own
		}
		l = l.parent
	}
}

// New returns loggers that write to a handler. Root starts with the lowest level that the handler
// accepts now; from then on the levels set here decide.
func New(to slog.Handler) *Loggers {
	root := new(level)
	// LogLevels begins with the lowest level, so the last match in this loop is the lowest.
	lowest := api.LogLevels[len(api.LogLevels)-1].Level
	for _, known := range slices.Backward(api.LogLevels) {
		if to.Enabled(context.Background(), known.Level) {
			lowest = known.Level
		}
	}
	root.own.Store(&lowest)
	l := &Loggers{to: to, named: map[string]*level{api.RootLogger: root}}
	// A parent must come before its children.
	for _, name := range []string{Audit, Broker, Requests, Replicas, Controller, Membership, WAL} {
		made := &level{parent: root}
		for above := name; strings.Contains(above, "."); {
			above = above[:strings.LastIndexByte(above, '.')]
			if p := l.named[above]; p != nil {
				made.parent = p
				break
			}
		}
		l.named[name] = made
	}
	return l
}

// Logger returns the logger with one of the names above.
func (l *Loggers) Logger(name string) *slog.Logger { return slog.New(leveled{l.to, l.named[name]}) }

// Levels implements api.Loggers.
func (l *Loggers) Levels() map[string]slog.Level {
	all := make(map[string]slog.Level, len(l.named))
	for name, x := range l.named {
		all[name] = x.effective()
	}
	return all
}

// SetLevel implements api.Loggers.
func (l *Loggers) SetLevel(name string, to *slog.Level) {
	if x := l.named[name]; x != nil && (to != nil || x.parent != nil) {
		x.own.Store(to)
	}
}

// leveled is a handler that filters by the level of its logger.
type leveled struct {
	slog.Handler
	level *level
}

func (h leveled) Enabled(_ context.Context, l slog.Level) bool { return l >= h.level.effective() }

func (h leveled) WithAttrs(attrs []slog.Attr) slog.Handler {
	return leveled{h.Handler.WithAttrs(attrs), h.level}
}

func (h leveled) WithGroup(name string) slog.Handler {
	return leveled{h.Handler.WithGroup(name), h.level}
}
