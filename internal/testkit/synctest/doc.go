// Package synctest is testing/synctest without its crash under the race detector. Start with Test.
//
// In Go 1.26, all timers of a bubble share one context of the race detector. If goroutines on two
// threads receive from timers that have already expired, they corrupt it, and the process ends with
// SIGSEGV. So with the race detector, Go code runs on one thread while a bubble exists.
package synctest
