// Package refusal builds the error response to any request, for the proxy and for injected faults.
//
// Start with Of in refusal.go.
package refusal
