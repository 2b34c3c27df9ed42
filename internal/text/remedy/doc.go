// Package remedy attaches remedies to the errors with which a node refuses to start. The error's text
// names them for an operator with a shell. A container that keeps exiting has none, so package
// container turns the same remedies into variables and Docker commands.
package remedy
