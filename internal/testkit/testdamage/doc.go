// Package testdamage corrupts record batches in the files of a test, as a faulty disk would.
package testdamage
