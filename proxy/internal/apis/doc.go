// Package apis is the table of what each API key means to the proxy and its filters.
package apis
