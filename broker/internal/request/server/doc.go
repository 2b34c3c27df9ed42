// Package server is the broker's network server. It owns the listening sockets, runs one goroutine
// for each connection, reads requests, calls their handlers in broker/internal/request/api and writes the responses.
// It also limits clients: their connections, the memory for their requests and responses, and
// Kafka's client quotas.
//
// The package does not depend on topics or on the cluster. It recognizes a connection from another
// node of the cluster by the first byte, and passes it to Config.Streams.
//
// A connection lives in conn.go; start reading there:
//
//   - newConn creates the connection's api.Session: the listener, its security protocol and the
//     principal that the client acts as.
//   - conn.prepare does everything that comes before the first request. A step that secures the
//     connection or identifies the client belongs there.
//   - conn.handleRequest decodes one request and calls its handler. Handlers see the session, so a
//     principal that changes during a login counts from the next request on.
//   - early.go responds to health checks while the broker waits for other nodes.
//   - request_order.go decides when the next request may start.
//   - response_queue.go holds the responses that wait for an earlier one.
//   - idle_stacks.go saves memory and time while there are thousands of connections.
//
// frame_reader.go reads requests into pooled buffers, sender.go writes responses, and memory.go
// counts the bytes that requests and responses hold, with waiting.go for those that wait.
// quota_charge.go counts requests towards the
// client quotas in client_quotas.go. connection_quotas.go applies Kafka's limits on connections,
// and admission.go the process's limits.
//
// A client that transfers less than 16 KiB in five seconds is disconnected if other requests wait for its
// memory (progress.go). Under a memory limit, socket buffers are limited beyond one connection for each 64
// MiB, unless socket.receive.buffer.bytes is set.
package server
