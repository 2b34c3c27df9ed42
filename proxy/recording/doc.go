// Package recording records the traffic between clients and a proxy in a file, and reads such
// files. A recording contains whole frames in both directions, with their time and connection. The
// package does not decode frames, but recognizes those with credentials and leaves them out.
//
// Start reading at format.go, which implements docs/reference/formats/recording.md. recorder.go keeps the
// file off the path of requests.
package recording
