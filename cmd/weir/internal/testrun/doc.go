// Package testrun runs a command with a test broker, for weir run. docs/reference/run.md is its manual.
//
// A run has three processes besides the command, all of this program:
//
//	weir run ─┬─ broker               weir broker --ephemeral
//	          └─ guard ── command ── descendants
//
// With a terminal, the guard also has a witness while the command runs.
//
// These invariants hold however weir run ends:
//
//  1. The broker and the guard each read a pipe that only weir run can write. At its end, the broker removes its
//     directory, and the guard kills the command's processes.
//  2. Neither is in the process group of weir run, so they survive a signal to that group.
//  3. After the witness's end, the guard has no child but the command, so all its descendants are the command's.
//     That is why the guard is a process of its own, and not the broker's parent.
package testrun
