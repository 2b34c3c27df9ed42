// Package filter defines the filters of the proxy: hooks on requests and responses, selected by API
// key and typed by kmsg's messages.
//
// The package does no network I/O. A filter handles one Exchange at a time: it may change, answer,
// refuse or delay it. Each filter has its own package below this one. Start reading at Filter, then
// Chain, which runs several filters.
//
// A program passes its filters in proxy.Cluster.Filters. To offer a filter in the YAML file of weir
// proxy, add it to proxy/file/filters.go. Such a filter also needs:
//
//   - a page in docs/reference/filters, with a link in docs/operate/proxy.md. A test runs its example: a block of
//     yaml, and a block of console after it;
//   - a line in refusingFilters of proxy/file/refusals_test.go, and its name in the list of
//     filters that TestProblems expects;
//   - if it protects something: a selection of requests by their effects in package apis, not by a
//     list of keys, and a case in proxy/internal/tests, which sends every API key through it;
//   - the tag secret:"true" on each field of its configuration that holds a password, so that a
//     variable such as ${NAME} in it is reported, and another key for it that ends in -file.
package filter
