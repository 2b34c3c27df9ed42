// Package rest serves versions 2 and 3 of the REST proxy's API, each request with the Kafka clients of
// its caller. Start reading at Proxy.
//
// A record with a field that a schema's rule encrypts gets status 400. For a request with a schema's text,
// the rules of the subject's latest version apply too, within ten seconds of their registration. Redpanda's
// request for the records of a partition counts as a consumer instance while it runs.
//
// Unlike Confluent's proxy, this one fails to start with an invalid bootstrap.servers, rejects an unknown
// partition immediately, and ends a stream that stops being JSON with one error instead of two. It does not
// check the patterns of a JSON Schema that need backtracking, because that can take exponential time.
//
// A record larger than max_bytes is returned alone, and records before an undecodable one are returned,
// whereas Confluent's proxy returns neither. Seeking to a time after the last record moves to the end. JSON
// numbers keep all digits, messages name no Java classes, and records:batch takes 1,000 entries instead of
// 10.
package rest
