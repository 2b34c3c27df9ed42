package membership

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/serf/serf"

	"weir/internal/sys/steady"
)

// Serf's gossip timer runs whether or not there is anything to tell, so it is as slow as the probes
// and shares their wake-up. News that failover depends on does not wait for it: every ping carries
// the pending gossip, so the process at which the news begins pings the voters, which decide about
// failures, and the other member that the news concerns.
const (
	// How often a process passes on a message, times the digits of the cluster's size: enough for one
	// probe, the member concerned and five voters.
	retransmitMult = 7
	queuePause     = 2 * time.Millisecond  // memberlist logs a suspicion just before it queues it
	leavePause     = 10 * time.Millisecond // between the pings of a process that leaves
	leaveFanOut    = 3
)

// concernedMember reports whether a line of memberlist's log is news of this process: it suspects
// another member, or refutes another member's claim that it has failed. The library has no callback
// for either; TestSuspicionsAndRefutationsAreNews fails if the wording changes.
func concernedMember(line string) (name string, isNews bool) {
	if _, rest, ok := strings.Cut(line, "memberlist: Suspect "); ok {
		name, _, isNews = strings.Cut(rest, " has failed")
	} else if _, rest, ok := strings.Cut(line, "memberlist: Refuting "); ok {
		_, from, _ := strings.Cut(rest, "(from: ")
		name, _, isNews = strings.Cut(from, ")")
	}
	return name, isNews
}

// announce makes spreadNews ping the voters, and the member with this name unless it is empty. It
// never blocks, as memberlist may hold a lock.
func (m *Membership) announce(name string) {
	select {
	case m.news <- name:
	default: // gossip spreads it
	}
}

func (m *Membership) spreadNews(ctx context.Context) {
	for {
		var names []string
		select {
		case <-ctx.Done():
			return
		case name := <-m.news:
			names = append(names, name)
		}
		if steady.Sleep(ctx, queuePause) != nil {
			return
		}
		for len(m.news) > 0 {
			names = append(names, <-m.news)
		}
		var voters []int32
		if m.cfg.Voters != nil {
			voters = m.cfg.Voters()
		}
		for _, s := range m.others() {
			if member, _ := memberOf(s); slices.Contains(names, s.Name) || slices.Contains(voters, member.Node) {
				go m.ping(s)
			}
		}
	}
}

// leave tells the other members that this one leaves. Serf waits until its messages are passed on.
func (m *Membership) leave() error {
	left := make(chan error, 1)
	go func() { left <- m.serf.Leave() }()
	for {
		select {
		case err := <-left:
			return err
		case <-time.After(leavePause):
		}
		others := m.others()
		rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		for _, s := range others[:min(len(others), leaveFanOut)] {
			go m.ping(s)
		}
	}
}

// others returns the other members that are alive or suspected.
func (m *Membership) others() []serf.Member {
	self := memberName(m.cfg.Self)
	return slices.DeleteFunc(m.serf.Members(), func(s serf.Member) bool {
		return s.Name == self || s.Status != serf.StatusAlive
	})
}

// ping sends the pending gossip to a member. It returns within probeTimeout.
func (m *Membership) ping(s serf.Member) {
	// Only probes judge whether a member responds.
	_, _ = m.serf.Memberlist().Ping(s.Name, &net.UDPAddr{IP: s.Addr, Port: int(s.Port)})
}
