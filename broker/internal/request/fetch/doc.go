// Package fetch implements fetch sessions (KIP-227).
//
// It does not read logs or use connections. Start reading at session.go, then changes.go, which lets a
// request skip the partitions that have not changed.
package fetch
