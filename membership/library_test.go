package membership

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/net/memnet"
)

// If one of these tests fails after an upgrade of Serf or memberlist, see decision 0030.

// startPair starts nodes 1 and 2 in memory. After they have joined, no stream can be opened. Only
// node 1 probes.
func startPair(t *testing.T, configure func(*Config)) (first *Membership) {
	t.Helper()
	var hosts sync.Map
	for node := int32(1); node <= 2; node++ {
		c := Config{
			Self: Member{Node: node, Address: fmt.Sprintf("127.0.0.%d:1", node)},
			IP:   net.IPv4(127, 0, 0, byte(node)), Port: 1,
			Streams: &pipes{hosts: &hosts, accepted: make(chan net.Conn, 1)},
			Seeds:   func() []string { return []string{"127.0.0.1:1"} },
			Failed:  func(Member) {},
		}
		if node == 2 {
			withoutTimers(&c)
		}
		configure(&c)
		hosts.Store(c.Self.Address, c.Streams)
		m, err := Start(c)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { m.Close() })
		if node == 1 {
			first = m
		}
	}
	synctest.Wait()
	hosts.Clear()
	if !first.Alive(2, "") {
		t.Fatal("node 2 has not joined")
	}
	return first
}

// A suspicion is queued within queuePause of its log line, and a ping carries it.
func TestLibraryQueuesLoggedSuspicion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the libraries' goroutines end with their timers
		var cut atomic.Bool
		network, news := memnet.New(0), map[int32]<-chan string{}
		startPair(t, func(c *Config) {
			p, err := network.Process(c.IP.String()).ListenPacket("udp", c.Self.Address)
			if err != nil {
				t.Fatal(err)
			}
			collect, collected := collectNews()
			collect(c)
			c.Packets, news[c.Self.Node] = []net.PacketConn{lossy{p, &cut}}, collected
		})
		cut.Store(true)
		select {
		case <-news[1]:
		case <-time.After(time.Minute):
			t.Fatal("no suspicion is logged")
		}
		synctest.Wait() // the gossip of this tick is lost
		cut.Store(false)
		time.Sleep(2 * queuePause) // virtual; too short for the next gossip, so only a ping can arrive
		if len(news[2]) == 0 {
			t.Error("node 2 has not refuted the suspicion")
		}
	})
}

func TestLibrarySkipsProbesWhileOpening(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		links := make(slowLinks)
		failHandshakes := func() {
			for end := time.After(time.Minute); ; {
				select {
				case <-links:
				case <-end:
					return
				}
			}
		}
		t.Cleanup(failHandshakes)
		m := startPair(t, func(c *Config) { c.Links = links })
		time.Sleep(time.Minute) // virtual; failed probes would have ended a suspicion by now
		if !m.Alive(2, "") {
			t.Error("node 2 has failed during its first handshake")
		}
		if failHandshakes(); m.Alive(2, "") {
			t.Error("node 2 is alive without a link")
		}
	})
}
