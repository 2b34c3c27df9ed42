// Package promise compares what programs and scripts of users rely on with lists in docs/api, in
// the manner of the api folder of Go itself. A line that is in a list stays true: the test that
// lost it fails. A new line is promised once it has been added to the list:
//
//	go test ./internal/lint ./cmd/weir -run TestPromises -add
package promise
