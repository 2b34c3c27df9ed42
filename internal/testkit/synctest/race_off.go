//go:build !race

package synctest

func useOneThread() (restore func()) { return func() {} }
