// Package peer sends requests to other brokers, with Kafka's protocol and over their inter-broker
// listener. A Conn belongs to one goroutine and has one request in flight; followers use it to
// fetch. A Pool has one connection to each broker, which many goroutines share, with many requests
// in flight.
//
// The package knows neither partitions nor metadata. A Dialer finds the broker and connects to its
// listener. Start reading at conn.go.
package peer
