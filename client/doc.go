// Package client connects Kafka's command-line tools to a cluster.
//
// Start reading at New, which makes a client from Kafka's client settings, and at Client.Call,
// which sends one request. Most errors are Exceptions. They have the messages of Kafka's Java
// client, because the tools print them and scripts search for them.
//
// The everyday commands and the console read records with package fetch.
//
// The layer has what commands and services share as clients of any cluster. It may import schema, security,
// config, protocol and internal.
package client
