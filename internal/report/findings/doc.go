// Package findings has the rules by which a broker explains the mistakes of its clients. It is pure:
// broker/internal/request/observer collects the facts, and passes them with the time.
//
// A rule claims only what its facts prove, so a missing fact suppresses a finding. All state is
// bounded, and no fact or finding contains the key or value of a record.
//
// Start with Finding in finding.go and Rules in rules.go. facts.go describes the present state
// without thresholds, and report.go combines the results of all brokers.
// docs/reference/findings.md describes the findings and facts, and decision 0029 which broker evaluates each.
package findings
