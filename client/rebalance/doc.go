// Package rebalance is the client side of balancing, for the commands and the console. It reads a
// cluster through Kafka's protocol, plans with package balance, and runs the moves. Only the removal
// of a broker needs Weir's controller.
//
// It stores nothing. A run that was interrupted is continued by the next, which waits for the moves
// that still run and plans the rest.
//
// Start reading at layout.go, then at goal.go and run.go.
package rebalance
