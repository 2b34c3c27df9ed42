// Package protocol implements Kafka's wire protocol without I/O: request headers, the table of API
// keys, error codes, and what a server needs in addition to kmsg's message codecs.
//
// The package knows nothing of brokers, logs or sockets, so the proxy can use it too. Start reading
// at apis.go (the API keys, their versions, and which broker answers them), then header.go (request
// and response headers) and decode.go.
//
// The layer has the formats of messages and record batches. It may import only internal.
package protocol
