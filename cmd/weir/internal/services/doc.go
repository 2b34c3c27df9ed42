// Package services assembles the HTTP services from their configs: the console, the schema registry, the
// REST proxy, and a broker's health checks, metrics and control API.
//
// Listen runs them in a broker's process, where they share its security (broker_*.go). RunConsole,
// RunRegistry and RunREST run one of them in front of any cluster. Flags and signals stay in package main.
package services

import "io"

// Process has what a standalone service needs from its process.
type Process struct {
	Out, Err io.Writer
	Environ  []string
	Version  string
}
