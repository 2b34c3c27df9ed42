// Package httpmemory bounds the memory that the HTTP requests of a process hold together. The
// registry, the REST proxy and the console of a broker live in its process, and each of their
// requests may be large. Without a common bound, a few requests at the same time would end the
// broker.
//
// Start with Budget in budget.go. Serve in serve.go gives each request a Lease (lease.go), and
// ReadBody in body.go reads the body of a request within it. WriteJSON in json.go writes lists
// piece by piece, and Expected in expected.go reserves memory for answers whose size is unknown
// before. process.go sizes the process's budget, and the caches of the services.
package httpmemory
