// Package forward forwards requests to the active controller, which may be on this node or on
// another. Unlike Kafka, it does not wrap them in Envelope requests, because the broker that
// received the request has already authorized it.
//
// Forwarder implements api.Controller. On the controller's node, Forwarder.Handlers answers the
// requests that other nodes forward. Start with Forwarder.Submit.
package forward
