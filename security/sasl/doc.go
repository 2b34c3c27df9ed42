// Package sasl implements the broker's side of the SASL mechanisms PLAIN, SCRAM-SHA-256,
// SCRAM-SHA-512 and OAUTHBEARER. An Exchange is a state machine: it takes the client's tokens, and
// returns the broker's answers.
//
// Callers pass the credentials and the time as arguments. Package broker/internal/request/login finds the
// credentials, and package broker/internal/request/server reads the tokens from Kafka's requests. The proxy
// authenticates the users in its own file with package security instead. Start reading at Exchange.
//
// Watch reads the name of a user from a login between a client and another server.
package sasl
