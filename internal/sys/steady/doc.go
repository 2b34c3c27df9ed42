// Package steady measures and waits for time spans by the monotonic clock.
// The system clock of a machine can be set, and jumps when a laptop wakes up. A session that was
// measured with it would then end at once, or hours too late.
package steady
