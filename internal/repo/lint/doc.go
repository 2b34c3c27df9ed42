// Package lint checks the project's rules that golangci-lint cannot: the coverage of API keys,
// pure packages, secrets, sleeps in tests, and the links and paths in documents. It has
// only tests, which make lint runs. Start reading at tree_test.go.
package lint
