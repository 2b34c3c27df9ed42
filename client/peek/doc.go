// Package peek answers the questions of the commands and the console that need a few records or offsets of a topic:
// which partitioner has placed its keys, whether it is internal, how old a group's lag is, where a reset leads, and
// what a shorter retention deletes.
package peek
