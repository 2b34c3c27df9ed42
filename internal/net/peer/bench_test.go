package peer

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
)

// BenchmarkExchange measures a request and its response, as a follower fetches records.
func BenchmarkExchange(b *testing.B) {
	for _, size := range []int{100, 10_000, 1_000_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				b.Fatal(err)
			}
			defer l.Close()
			go func() { // it ends when the connection is closed
				nc, err := l.Accept()
				if err != nil {
					return
				}
				defer nc.Close()
				request := make([]byte, 1000)
				answer := reply(0, groups(strings.Repeat("x", size)))
				for {
					if _, err := io.ReadAtLeast(nc, request, 12); err != nil {
						return
					}
					copy(answer[4:8], request[8:12]) // the correlation id
					if _, err := nc.Write(answer); err != nil {
						return
					}
				}
			}()
			nc, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				b.Fatal(err)
			}
			c := NewConn(nc, "me", 1<<30)
			defer c.Close()
			q := ask()
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for b.Loop() {
				body, err := c.Exchange(q, patience)
				if err != nil || len(body) < size {
					b.Fatal(len(body), err)
				}
			}
		})
	}
}
