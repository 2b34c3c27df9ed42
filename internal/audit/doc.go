// Package audit writes the audit trail: one log line for each administrative change, denial and
// failed authentication. docs/audit.md describes the lines. Start with Log.
package audit
