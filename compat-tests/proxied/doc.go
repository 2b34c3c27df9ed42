// Package proxied runs each client of the table in internal/clients through the proxy to three brokers:
// in each mode, with each kind of authentication, through each filter, and while proxies and brokers restart. It needs the
// same runtimes as package roundtrip.
//
// Mode sni needs host names. If the machine does not resolve names under localhost, the tests run in a
// mount namespace with their own /etc/hosts.
package proxied
