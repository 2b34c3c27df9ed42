// Package telemetry receives the metrics of clients (KIP-714). GetTelemetrySubscriptions and
// PushTelemetry are its API keys.
//
// An administrator creates subscriptions. A subscription selects clients, the metrics that they
// push, and how often they push them. The package keeps the latest metrics of each client in
// memory, within fixed limits. It does not depend on connections or Kafka's messages.
//
// Start reading at clients.go, which has the rules for a client's requests. subscription.go selects
// the metrics that a client pushes, and metrics.go decodes them. Clients.Latest returns them.
package telemetry
