package main

import (
	"io"
	"log/slog"
	"sync"

	"weir/cmd/weir/internal/container"
	"weir/config"
	"weir/internal/report/nodehealth"
)

// newLog returns a logger that writes lines to w, as text or as JSON.
func newLog(w io.Writer, format string, level slog.Level) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if format == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

// brokerLog returns a logger by the settings of a broker. If s is nil, it uses the defaults.
func brokerLog(w io.Writer, s *config.Static) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(s.String("logger.level"))); err != nil {
		level = slog.LevelInfo // the settings are checked, so this cannot happen
	}
	return newLog(w, s.String("logger.format"), level)
}

// runningLog is brokerLog for a broker that must keep running while w is blocked. flush waits for w.
func runningLog(w io.Writer, s *config.Static, environ ...string) (log *slog.Logger, flush func()) {
	out := &nodehealth.Output{To: w}
	log = brokerLog(out, s)
	if container.IsContainer(environ) {
		log = slog.New(remedyLog{log.Handler(), out, s, environ, new(sync.Map)})
	}
	out.Dropped = func(lines int) { log.Error("log lines were dropped while the log was blocked", "lines", lines) }
	return log, out.Flush
}
