package membership

import (
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/serf/serf"

	"weir/internal/testkit/testwait"
)

// withoutTimers leaves only the pings of news.go to carry gossip.
func withoutTimers(c *Config) {
	c.interval, c.Voters = time.Hour, func() []int32 { return []int32{1} }
}

func TestNewsDoesNotWaitForGossip(t *testing.T) {
	voter := newHostWith(t, withoutTimers, 1, "c", "")
	b := newHostWith(t, withoutTimers, 2, "c", "", voter)
	b.sees(t, 1, true)
	c := newHostWith(t, withoutTimers, 3, "c", "", b)
	voter.sees(t, 3, true)
	c.Close()
	voter.sees(t, 3, false)
}

// newsLog passes the lines of a log to a Membership that only collects news.
type newsLog struct{ collector *Membership }

func (l newsLog) Write(line []byte) (int, error) { return logWriter{l.collector}.Write(line) }

func collectNews() (configure func(*Config), news <-chan string) {
	m := &Membership{cfg: Config{Logger: slog.New(slog.DiscardHandler)}, news: make(chan string, 100)}
	return func(c *Config) {
		c.Logger = slog.New(slog.NewTextHandler(newsLog{m}, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}, m.news
}

func TestSuspicionsAndRefutationsAreNews(t *testing.T) {
	logA, newsA := collectNews()
	logB, newsB := collectNews()
	a := newHostWith(t, logA, 1, "c", "")
	b := newHostWith(t, func(c *Config) { logB(c); withoutTimers(c) }, 2, "c", "", a) // suspects nobody
	a.sees(t, 2, true)
	b.streams.cut.Store(true)
	a.await(t, "a suspicion should be news", func() bool { return len(newsA) > 0 && <-newsA == memberName(b.cfg.Self) })
	b.streams.cut.Store(false)
	a.await(t, "a refutation should be news", func() bool { return len(newsB) > 0 && <-newsB == memberName(a.cfg.Self) })
}

func TestLiveMembersAreNotJoinedAgain(t *testing.T) {
	a := newHostWith(t, withoutTimers, 1, "c", "")
	b := newHostWith(t, withoutTimers, 2, "c", "", a)
	b.sees(t, 1, true)
	b.await(t, "a live seed should not be contacted", func() bool {
		before := b.streams.dials.Load()
		b.joinMissing(t.Context(), map[string]bool{})
		return b.streams.dials.Load() == before
	})
	// A seed outside the known part of the cluster is contacted.
	apart := newHostWith(t, withoutTimers, 3, "c", "")
	var divided atomic.Bool
	c := newHostWith(t, func(c *Config) {
		withoutTimers(c)
		c.Seeds = func() []string {
			if divided.Load() {
				return []string{a.cfg.Self.Address, apart.cfg.Self.Address}
			}
			return []string{a.cfg.Self.Address}
		}
	}, 4, "c", "")
	c.sees(t, 1, true)
	divided.Store(true)
	aliases := map[string]bool{}
	c.joinMissing(t.Context(), aliases)
	c.sees(t, 3, true)
	if len(aliases) > 0 {
		t.Errorf("members would not be contacted after a failure: %v", aliases)
	}
}

// pipes implements Streams for links, in memory.
type pipes struct {
	hosts    *sync.Map // *pipes by address
	accepted chan net.Conn
	last     atomic.Pointer[net.Conn] // the last stream that this host has opened
	strays   atomic.Int32             // attempts to reach a host without links
}

func (p *pipes) Streams() <-chan net.Conn { return p.accepted }

func (p *pipes) Dial(to string, _ time.Duration) (net.Conn, error) {
	other, ok := p.hosts.Load(to)
	if !ok {
		p.strays.Add(1)
		return nil, net.ErrClosed
	}
	mine, theirs := net.Pipe()
	p.last.Store(&mine)
	other.(*pipes).accepted <- theirs
	return mine, nil
}

func TestPacketsWithoutSockets(t *testing.T) {
	var hosts sync.Map
	earlier := func(c *Config) { withoutTimers(c); c.Packets[0].Close(); c.Packets = nil }
	linked := func(c *Config) {
		earlier(c)
		c.Links = &pipes{hosts: &hosts, accepted: make(chan net.Conn, 100)}
		hosts.Store(c.Self.Address, c.Links)
	}
	a := newHostWith(t, linked, 1, "c", "")
	b := newHostWith(t, linked, 2, "c", "", a)
	old := newHostWith(t, earlier, 3, "c", "", a)
	responds := func(h *host) bool {
		_, err := a.serf.Memberlist().Ping(memberName(h.cfg.Self), h.streams.l.Addr())
		return err == nil
	}
	links := a.cfg.Links.(*pipes)
	a.await(t, "packets should arrive", func() bool { return responds(b) })
	first := links.last.Load()
	a.await(t, "more packets should arrive", func() bool { return responds(b) })
	if links.last.Load() != first {
		t.Error("the link was not kept")
	}
	(*first).Close()
	a.await(t, "a broken link should be replaced", func() bool { return responds(b) })
	a.sees(t, 3, true)
	if responds(old) || links.strays.Load() > 0 {
		t.Error("a member that has not asked for a link gets one")
	}
}

// slowLinks implements Streams. Dial fails when the test receives from it.
type slowLinks chan struct{}

func (slowLinks) Streams() <-chan net.Conn { return nil }

func (s slowLinks) Dial(string, time.Duration) (net.Conn, error) {
	s <- struct{}{}
	return nil, net.ErrClosed
}

func TestProbesWaitForTheFirstHandshakeOnly(t *testing.T) {
	const to = "127.0.0.1:1"
	links := make(slowLinks)
	tr := newTransport(&Config{Streams: links, Links: links}, func(ip string) string { return ip })
	t.Cleanup(func() { _ = tr.Shutdown() }) // it cannot fail
	tr.updateLink(serf.EventMemberJoin, to, serf.Member{Name: "2#a", Tags: map[string]string{tagLinks: "1"}})
	tr.updateLink(serf.EventMemberLeave, to, serf.Member{Name: "2#earlier"})
	if _, err := tr.WriteTo([]byte{0}, to); !errors.Is(err, errOpening) {
		t.Errorf("probe during the handshake: %v", err)
	}
	<-links
	testwait.Condition(t, "probes count after a failed handshake", func() bool {
		_, err := tr.WriteTo([]byte{0}, to)
		return err == nil
	})
}
