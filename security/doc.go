// Package security contains the parts of authentication that the broker, the proxy and the
// command-line tools share: TLS configurations, the principals of certificates, and users with
// passwords for SASL. It opens no sockets, and does not depend on the broker or the proxy.
//
// Start reading at SSL, which makes TLS configurations from Kafka's ssl.* settings, and at
// PrincipalMapper, which finds the principal of a certificate. The proxy has settings of its own.
// It uses TLSFiles for TLS, Users to authenticate its clients, and Credentials to authenticate to
// brokers.
//
// The layer has TLS, the SASL mechanisms, ACLs and the entry of all HTTP services. It may import config,
// protocol and internal.
package security
