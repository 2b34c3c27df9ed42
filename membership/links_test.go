package membership

import (
	"net"
	"testing"

	"weir/membership/stream"

	"github.com/hashicorp/serf/serf"
)

// Gossip tells a restarted node about its earlier process, which had the same address.
func TestNoLinkToOwnAddress(t *testing.T) {
	tr := &transport{
		cfg: &Config{IP: net.IPv4(127, 0, 0, 1), Port: 1, Links: new(stream.Listener)},
		ctx: t.Context(), links: map[string]*link{},
	}
	for port, want := range map[uint16]bool{1: false, 2: true} {
		member := serf.Member{Name: "earlier", Addr: tr.cfg.IP, Port: port, Tags: map[string]string{tagLinks: "1"}}
		tr.links[packetAddress(member)] = &link{member: member.Name, close: func() {}}
		tr.updateLink(serf.EventMemberFailed, packetAddress(member), member)
		if got := tr.links[packetAddress(member)] != nil; got != want {
			t.Errorf("port %d has a link: %v, want %v", port, got, want)
		}
	}
}
