// Package stale recognizes the offsets that consumers keep from before a reset of the broker. The new
// logs reuse the old offsets, and many clients send no leader epoch, so a request does not say which
// log it means. The evidence is what the broker has delivered to whom:
//
//  1. A Fetch is stale if it continues where its connection stopped in the old log (positions.go).
//  2. A commit of a consumer from before the reset is stale if the new log has not been delivered to
//     it that far (commits.go).
//
// Only the client id links a consumer's connections. Start reading at Tracker.
package stale
