//go:build !weir_lean

package kerberos

import (
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/credentials"
)

// BenchmarkServer measures what a server does for a login.
func BenchmarkServer(b *testing.B) {
	c, keys := setUp(b)
	s, err := NewServer(c)
	if err != nil {
		b.Fatal(err)
	}
	ticket, key := issue(b, keys, time.Hour)
	client, first, err := begin(credentials.New("alice", realm), ticket, key)
	if err != nil {
		b.Fatal(err)
	}
	last, err := wrap(layers, key, client.sequence, false)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		clear(s.replays.seen)
		login := s.Begin()
		if _, _, err := login.Step(first); err != nil {
			b.Fatal(err)
		}
		if _, who, err := login.Step(last); err != nil || who == nil {
			b.Fatal(err)
		}
	}
}
