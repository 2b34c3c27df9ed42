// Package proxyrun is the process control of weir proxy. Package proxy serves the clients; this
// package decides when it starts, reloads and stops. Start with run in run.go.
//
// Three things can change a running proxy: a reload (reload.go), a switch that arrives at the
// control socket (control.go), and a handover of all sockets to another process (handover.go in the
// old process, replace.go in the new one). Each holds Control.changing, so they never overlap.
package proxyrun
