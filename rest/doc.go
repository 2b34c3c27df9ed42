// Package rest serves versions 2 and 3 of the REST proxy's API, each request with the Kafka clients of
// its caller. Start reading at Proxy.
package rest
