package callers

import (
	"context"
	"log/slog"

	"weir/internal/report/audit"
)

// NewAudit returns the audit log of the HTTP ports. It outlasts the broker's runs, and obeys the
// logger levels of the current one. Before Start, it writes to early.
func (a *Authenticator) NewAudit(early *slog.Logger) *audit.Log {
	return audit.New(slog.New(auditHandler{early.Handler(), a}))
}

// auditHandler needs no WithAttrs of its own, because an audit.Log derives no handlers.
type auditHandler struct {
	slog.Handler
	of *Authenticator
}

func (h auditHandler) current() slog.Handler {
	if n := h.of.node(); n != nil {
		return n.AuditLogger().Handler()
	}
	return h.Handler
}

func (h auditHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.current().Enabled(ctx, level)
}
func (h auditHandler) Handle(ctx context.Context, r slog.Record) error {
	return h.current().Handle(ctx, r)
}
