// Package api contains the request handlers. Each API key has a file, NN_name.go, with its handler.
//
// A handler checks permissions, validates the request, calls the package that does the work, and
// builds the response. It reaches the controller, the coordinators and the logs through small
// interfaces that this package declares. It uses packages fetch, share and telemetry directly.
//
// Resets, injected faults and findings reach the handlers only through the hooks of hooks.go.
//
// Start reading at table.go, which registers the handlers, then at server.go.
package api
