// Package decision decides whether a node joins another cluster that has it as a member (decision 0038). It is pure:
// package lineage collects the Facts, and carries out the Action.
//
// Every fact is a boolean or has a few values, so the test checks all inputs against the properties of decision 0038.
// Start reading at facts.go.
package decision
