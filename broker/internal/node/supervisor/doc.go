// Package supervisor stops and starts the brokers of a process for the control API, and keeps their
// injected faults across restarts. Start reading at supervisor.go.
package supervisor
