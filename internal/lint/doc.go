// Package lint checks the project's rules that a test can check: which package may import which,
// what pure packages must not do, names and documents. It has only tests: run go test
// ./internal/lint. Start reading at imports_test.go.
package lint
