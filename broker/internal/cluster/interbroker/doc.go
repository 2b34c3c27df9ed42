// Package interbroker connects this broker to other brokers. It looks up their addresses in the
// metadata, and connects to their inter-broker listeners. Followers use Brokers.Leader to fetch
// from leaders. The coordinators use Brokers.Pool to send requests to other brokers.
//
// The connections themselves are package peer. Start with Brokers.
package interbroker
