// Package repeats suppresses log lines that repeat a recent one.
package repeats
