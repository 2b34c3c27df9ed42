package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/client"
	"weir/internal/findings"
)

// FormatFindings returns a paragraph for each finding, after an empty line. Any text can come from
// a client or a foreign server, so all of it is escaped.
func FormatFindings(all []findings.Finding) string {
	var b strings.Builder
	for _, f := range all {
		fmt.Fprintf(&b, "\n%s\n  %s\n  %s\n", escapeHidden(fmt.Sprintf("%s %s (%s)", f.Severity, f.Name, f.Subject())),
			escapeHidden(f.Evidence), escapeHidden(f.Fix))
	}
	return b.String()
}

// EscapeHidden replaces characters that cannot be seen with escapes such as \x1b.
func EscapeHidden(text string) string { return escapeHidden(text) }

// addFindings adds the wanted findings to the end of a table, and to its JSON values. Call it last: a
// broker that is slow to evaluate them delays all later requests on its connection.
func (s *Session) addFindings(ctx context.Context, t *table, values map[string]any, wanted func(findings.Finding) bool) {
	all, err := s.Client.Findings(ctx)
	if errors.Is(err, client.ErrNoFindings) {
		return // an empty list would claim that there are none
	}
	if err != nil {
		values["findingsError"] = err.Error()
		s.warn("findings may be missing: %v", err)
	}
	all = slices.DeleteFunc(all, func(f findings.Finding) bool { return !wanted(f) })
	values["findings"] = append([]findings.Finding{}, all...)
	if len(all) > 0 {
		t.footer = "\n" + count(len(all), "finding") + "\n" + FormatFindings(all)
	}
}
