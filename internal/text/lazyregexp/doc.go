// Package lazyregexp compiles regular expressions when a program first uses them. An expression
// that is compiled while the program starts delays every start by up to 0.1 ms.
package lazyregexp
