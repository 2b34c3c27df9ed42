// Package grouphistory describes the rebalances of a group. The group coordinator creates the
// descriptions, the broker keeps them, and commands and the console show them.
//
// rebalance.go has the types, and wire.go carries them in DescribeGroups.
package grouphistory
