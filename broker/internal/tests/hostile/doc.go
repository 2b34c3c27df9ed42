// Package hostile tests whole brokers with malformed, oversized and abandoned requests.
// Start reading at hostile_test.go.
package hostile
