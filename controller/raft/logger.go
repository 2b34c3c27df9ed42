package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"weir/internal/text/repeats"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger passes warnings and errors of the Raft library to our log. Its other messages are of
// no use to users.
type raftLogger struct {
	hclog.Logger // discards everything
	to           *slog.Logger
	quiet        bool // the node is the only voter, so its elections are not worth a warning
	said         *repeats.Filter
}

// repeatAfter is how long a message about the same peer is suppressed. The library logs every failed
// attempt to reach a peer, several times a second.
const repeatAfter = time.Minute

// wasRecent reports whether a message was logged within repeatAfter.
func (l raftLogger) wasRecent(msg string, args []any) bool {
	for i := 0; i+1 < len(args); i += 2 {
		if k, ok := args[i].(string); ok &&
			(k == "peer" || k == "target" || k == "id" || k == "node") {
			msg += fmt.Sprint(" ", args[i+1])
		}
	}
	return !l.said.IsNew(time.Now(), repeatAfter, msg)
}

func newRaftLogger(to *slog.Logger, quiet bool) hclog.Logger {
	return raftLogger{
		Logger: hclog.NewNullLogger(),
		to:     to,
		quiet:  quiet,
		said:   new(repeats.Filter),
	}
}

// ignoredMessages lists messages that the library logs in normal operation: after a node has joined,
// and when another node has closed a stream.
var ignoredMessages = map[string]bool{
	"failed to get previous log":        true,
	"no known peers, aborting election": true,
	"failed to decode incoming command": true,
	"failed to flush response":          true,
}

func (l raftLogger) Warn(msg string, args ...any) {
	if ignoredMessages[msg] || l.wasRecent(msg, args) {
		return
	}
	level := slog.LevelWarn
	if l.quiet {
		level = slog.LevelDebug
	}
	l.to.Log(context.Background(), level, "metadata quorum: "+msg, unwrapFormats(args)...)
}

func (l raftLogger) Error(msg string, args ...any) {
	for _, a := range args {
		switch err, _ := a.(error); {
		case noSpace(err):
			return // the log store has logged it, and Raft retries every second
		case errors.Is(err, errDeposed):
			return
		case msg == "failed to get log" && errors.Is(err, raft.ErrLogNotFound):
			return // the follower gets a snapshot instead
		}
	}
	if ignoredMessages[msg] || l.wasRecent(msg, args) {
		return
	}
	level := slog.LevelError
	if aboutPeer(args) {
		level = slog.LevelWarn // another node is away, or this node is about to stop
	}
	l.to.Log(context.Background(), level, "metadata quorum: "+msg, unwrapFormats(args)...)
}

func aboutPeer(args []any) bool {
	for i := 0; i < len(args); i += 2 {
		if args[i] == "peer" || args[i] == "target" {
			return true
		}
	}
	return false
}

// unwrapFormats removes hclog's wrappers, which slog would print as structs.
func unwrapFormats(args []any) []any {
	for i := range args {
		if f, ok := args[i].(hclog.Format); ok {
			args[i] = f[1:]
		}
	}
	return args
}

func (l raftLogger) IsWarn() bool                   { return true }
func (l raftLogger) IsError() bool                  { return true }
func (l raftLogger) With(...any) hclog.Logger       { return l }
func (l raftLogger) Named(string) hclog.Logger      { return l }
func (l raftLogger) ResetNamed(string) hclog.Logger { return l }
func (l raftLogger) Log(level hclog.Level, msg string, args ...any) {
	switch level {
	case hclog.Warn:
		l.Warn(msg, args...)
	case hclog.Error:
		l.Error(msg, args...)
	}
}
