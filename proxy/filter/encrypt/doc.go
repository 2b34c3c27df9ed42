// Package encrypt is a filter that keeps the values of records secret from the cluster: it encrypts
// them in Produce requests, and decrypts them in Fetch and ShareFetch responses.
//
// Start with Filter in encrypt.go, then produce.go and fetch.go. format.go has the format of an
// encrypted value, which docs/reference/formats/encryption.md describes. keyring.go keeps the data keys. It
// gets them from a keySource, for which each source_*.go has an implementation. The four key
// services share service.go and login.go for authentication, timeouts and back-off.
//
// While a key service is unavailable, a request that needs a new data key gets a retriable error within two
// seconds. A batch that exceeds max.message.bytes after its encryption gets the broker's MESSAGE_TOO_LARGE.
package encrypt
