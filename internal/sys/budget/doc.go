// Package budget divides the memory and the file descriptors of a process among their uses.
//
// FindLimits in limits.go reads the limits. Budget in budget.go has the table of shares, and the
// order in which they are reserved. Each share is a Pool, and each reservation a Lease. Cgroup in
// cgroup.go reads what the kernel really counts.
package budget
