// Package control is the control API, with which tests write and read records, wait for groups, inject
// faults and stop brokers. docs/control.md describes it for users. It calls the request handlers in
// its own process, so it needs no authentication and meets no faults.
//
// Start with Control in control.go. http.go serves its methods, and each other file has one resource.
package control
