package logging

import (
	"bytes"
	"log/slog"
	"testing"
)

func TestLoggers(t *testing.T) {
	var out bytes.Buffer
	l := New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))
	says := func(name string, at slog.Level) bool {
		out.Reset()
		l.Logger(name).With("a", 1).WithGroup("g").Log(t.Context(), at, "x")
		return out.Len() > 0
	}
	debug, info, failed := slog.LevelDebug, slog.LevelInfo, slog.LevelError
	for _, step := range []struct {
		what string
		set  string
		to   *slog.Level
		want map[string]slog.Level
	}{
		{"root is as talkative as the handler", "no.such", &debug, map[string]slog.Level{"root": slog.LevelWarn, WAL: slog.LevelWarn}},
		{"one logger", WAL, &debug, map[string]slog.Level{"root": slog.LevelWarn, WAL: debug, Broker: slog.LevelWarn}},
		{"a parent", Broker, &info, map[string]slog.Level{Requests: info, Replicas: info, Controller: slog.LevelWarn}},
		{"a child", Requests, &failed, map[string]slog.Level{Requests: failed, Broker: info}},
		{"a child no more", Requests, nil, map[string]slog.Level{Requests: info}},
		{"root", "root", &failed, map[string]slog.Level{"root": failed, Controller: failed, WAL: debug, Requests: info}},
		{"root keeps a level", "root", nil, map[string]slog.Level{"root": failed}},
	} {
		l.SetLevel(step.set, step.to)
		levels := l.Levels()
		if len(levels) != 8 {
			t.Errorf("%s: %v", step.what, levels)
		}
		for name, want := range step.want {
			if levels[name] != want || !says(name, want) || says(name, want-1) {
				t.Errorf("%s: %s is at %v, want %v", step.what, name, levels[name], want)
			}
		}
	}
}
