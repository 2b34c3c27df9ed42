package audit

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"time"

	"weir/protocol"
)

// LoggerName is the value of the attribute "logger", which tells audit lines from all others.
const LoggerName = "weir.audit"

// The results of events.
const (
	OK      = "ok"
	Failed  = "failed"
	Unknown = "unknown" // the change may have taken effect, or may still do so
	denied  = "denied"
)

// Event is what a line says. Empty fields are omitted. Fields may have any text of a client, but no
// secret. The log copies what it keeps.
type Event struct {
	Principal string // such as User:alice; in a failed authentication, who the client claimed to be
	Address   string // of the client, with or without a port
	Listener  string
	Operation string // such as DeleteTopics
	Resource  string // such as Topic:orders
	Detail    string // what the operation does to the resource
	Result    string // of a change; empty means OK
	Reason    string // why the result is not OK
	Request   string // what the client sent, such as DeleteTopics or "DELETE /subjects/a", whatever permission it lacked
	Service   string // through which the client came, such as "console"; empty for a broker's Kafka client
	Topic     string // if it is not the Resource
}

// MaxField limits the bytes of a field.
const MaxField = 1024

// Resource returns the text for Event.Resource. It copies only as much of a name as a line can show.
func Resource(kind, name string) string { return kind + ":" + name[:min(len(name), MaxField)] }

// IsDenial reports whether an error code means that the client lacks a permission.
func IsDenial(code protocol.Code) bool {
	switch code {
	case protocol.TopicAuthorizationFailed, protocol.GroupAuthorizationFailed, protocol.ClusterAuthorizationFailed,
		protocol.TransactionalIDAuthorizationFailed, protocol.DelegationTokenAuthorizationFailed:
		return true
	}
	return false
}

// mapped returns the event with f applied to each field.
func (e Event) mapped(f func(string) string) Event {
	return Event{f(e.Principal), f(e.Address), f(e.Listener), f(e.Operation), f(e.Resource),
		f(e.Detail), f(e.Result), f(e.Reason), f(e.Request), f(e.Service), f(e.Topic)}
}

func truncate(s string) string {
	const mark = "...(truncated)"
	if len(s) <= MaxField {
		return s
	}
	return strings.ToValidUTF8(s[:MaxField-len(mark)], "") + mark
}

// Log is an audit trail. It is safe for concurrent use. A nil Log discards all events.
type Log struct {
	// These have separate limits, so that clients without credentials cannot displace denials.
	changes, grants, denials, failures summarizer
}

// New returns a Log that writes to a logger, or nil if the logger is nil.
func New(to *slog.Logger) *Log {
	if to == nil {
		return nil
	}
	h := to.Handler()
	return &Log{
		changes:  summarizer{output: output{h, slog.LevelInfo, "administrative change"}},
		grants:   summarizer{output: output{h, slog.LevelInfo, "access granted"}},
		denials:  summarizer{output: output{h, slog.LevelInfo, "access denied"}},
		failures: summarizer{output: output{h, slog.LevelWarn, "authentication failed"}},
	}
}

// Change logs an administrative change, or an attempt at one. Only attempts with the result Failed
// are summarized: they change nothing, and a client needs no permission to cause them.
func (l *Log) Change(e Event) {
	if record := l.BeginChange(); record != nil {
		record(e)
	}
}

// BeginChange returns nil if changes are not logged now. Otherwise it returns a Change that ignores
// the logger's later level, so that the change which silences the log is still in it.
func (l *Log) BeginChange() func(Event) {
	if l == nil || !l.changes.enabled() {
		return nil
	}
	return func(e Event) {
		e.Result = cmp.Or(e.Result, OK)
		if e = e.mapped(truncate); e.Result == Failed {
			l.changes.add(e, e.Principal)
		} else {
			l.changes.write(e, 0)
		}
	}
}

// ExcessChange logs a change of a client that makes too many for a line each. Repetitions are summarized.
func (l *Log) ExcessChange(e Event) {
	if l != nil && l.changes.enabled() {
		e.Result = cmp.Or(e.Result, OK)
		e = e.mapped(truncate)
		l.changes.add(e, e.Principal)
	}
}

// Granted logs access that changes nothing but must be traceable, such as a login. Repetitions are summarized.
func (l *Log) Granted(e Event) {
	if l != nil && l.grants.enabled() {
		e.Result = OK
		e = e.mapped(truncate)
		l.grants.add(e, e.Principal)
	}
}

// Denied logs that a principal lacks a permission. Repetitions are summarized.
func (l *Log) Denied(e Event) {
	if l != nil && l.denials.enabled() {
		e.Result = denied
		e = e.mapped(truncate)
		l.denials.add(e, e.Principal)
	}
}

// AuthenticationFailed logs a failed authentication. Repetitions are summarized.
func (l *Log) AuthenticationFailed(e Event) {
	if l != nil && l.failures.enabled() {
		e.Operation, e.Result = cmp.Or(e.Operation, "Authenticate"), Failed
		l.failures.add(e.mapped(truncate), "")
	}
}

// Close writes the pending summaries and stops their timers. Later events get a line each.
func (l *Log) Close() {
	if l != nil {
		l.changes.close()
		l.grants.close()
		l.denials.close()
		l.failures.close()
	}
}

// output writes the lines of one kind. A client's text is only ever the value of an attribute, which
// the handler escapes.
type output struct {
	to      slog.Handler
	level   slog.Level
	message string
}

func (o *output) enabled() bool { return o.to.Enabled(context.Background(), o.level) }

// write writes a line. A count above 0 makes it a summary.
func (o *output) write(e Event, count int) {
	r := slog.NewRecord(time.Now(), o.level, o.message, 0)
	if topic, ok := strings.CutPrefix(e.Resource, "Topic:"); ok {
		e.Topic = topic
	}
	for _, field := range [...][2]string{
		{"logger", LoggerName}, {"principal", e.Principal}, {"address", e.Address},
		{"listener", e.Listener}, {"operation", e.Operation}, {"resource", e.Resource},
		{"detail", e.Detail}, {"result", e.Result}, {"reason", e.Reason},
		{"request", e.Request}, {"service", e.Service}, {"topic", e.Topic},
	} {
		if field[1] != "" {
			r.AddAttrs(slog.String(field[0], field[1]))
		}
	}
	if count > 0 {
		r.AddAttrs(slog.Int("count", count))
	}
	_ = o.to.Handle(context.Background(), r) // there is no other log to report it to
}
