// Package syserr classifies the errors of the operating system, in the same way on every system.
//
// On Windows, constants such as syscall.ECONNREFUSED compile, but are invented numbers that no call
// returns (https://go.dev/issue/45621). So no other package may use them, which internal/repo/lint
// checks. They still match on every system, so that tests can inject them. Start reading at
// syserr.go.
package syserr
