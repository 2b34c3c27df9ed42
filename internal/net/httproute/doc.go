// Package httproute has the routing that the HTTP services share.
package httproute
