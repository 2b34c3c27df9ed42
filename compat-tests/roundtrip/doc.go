// Package roundtrip runs each client of the table in internal/clients through three brokers, and
// checks what other tests rely on when they use the table. It needs Java, Maven, Python with pip, and
// Node.js with npm; without -short, also kcat.
package roundtrip
