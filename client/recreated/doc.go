// Package recreated lets a franz-go consumer continue after its topic was deleted and created again.
//
// franz-go keeps the old topic id, and retries with a backoff forever. Fetch errors cannot decide when
// to resolve the topic again: a broker with old metadata returns the same ones, and a member of a share
// group gets none. So only a new id in the metadata counts.
package recreated
