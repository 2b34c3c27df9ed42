// Package findings makes the mistakes of docs/reference/findings.md with real clients, and checks that
// correct applications cause no warning. It contains only tests, which need Java, Maven and Python.
package findings
