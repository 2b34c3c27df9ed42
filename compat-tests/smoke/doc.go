// Package smoke runs franz-go against the program in WEIR_BIN, for make test. It does not import
// package compat, whose other clients take long to compile. Start reading at smoke_test.go.
package smoke
