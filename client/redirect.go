package client

import "sync"

// redirects belong to the process, like its hosts file: a tool creates its clients in many places.
var redirects sync.Map

// Redirect makes this process's clients connect to another address instead of an advertised one.
func Redirect(advertised, actual string) { redirects.Store(advertised, actual) }

func redirected(address string) string {
	if actual, ok := redirects.Load(address); ok {
		return actual.(string)
	}
	return address
}
