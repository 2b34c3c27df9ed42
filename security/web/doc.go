// Package web is the entry of all HTTP services: the console, traces, the schema registry, the REST
// proxy, metrics and profiles. It contains no pages.
//
// Start, in web.go, opens the listeners, limits connections, determines a client's address, and
// rejects requests that other sites make through a browser. A Gate, in gate.go, turns a request's
// credentials into a Caller. A service reaches Kafka only through the Caller's Dial, so it has no
// identity of its own to lend. See decision 0036.
package web
