//go:build !linux

package socket

// Reserve does nothing: only Linux lets a listener bind a port that another socket holds.
func Reserve(string) (release func()) { return func() {} }
