// Package login holds the rules by which the broker's listeners authenticate clients: TLS
// certificates, SASL mechanisms, and the credentials that each mechanism accepts. It reads Kafka's
// ssl.*, sasl.* and listener.name.* settings.
//
// The package opens no sockets. Connections live in broker/internal/request/server, which asks a Listener for its
// TLS configuration and for SASL exchanges. The mechanisms themselves are in security/sasl.
//
// client.go and nodes.go contain the opposite direction: how this node logs in to other nodes.
//
// Start with Open.
//
// A dedicated controller needs no credentials for the brokers' listener, because secured brokers open the
// connections to it. It uses plaintext only for a broker that has registered a PLAINTEXT inter-broker
// listener. At an address in cluster.join, a node tries its credentials in turn. That can log failed
// authentications, as can a migration of controller listeners. Without cluster.key, nodes on a secured
// listener gossip over their authenticated connections instead of UDP.
package login
