package virtual

import (
	"fmt"
	"time"

	"weir/internal/net/memnet"
)

// Clients stands for the host of all clients where a link's end is expected.
const Clients int32 = 0

const clientsIP = "198.51.100.1"

// lan is a link without faults. Its delay lets a fault fall between a request and its response.
var lan = memnet.Link{Delay: 250 * time.Microsecond}

// ChangeAddress moves a stopped node to a new host, whose links have no faults.
func (c *Cluster) ChangeAddress(id int32) {
	n := c.stopped(id)
	c.hosts++
	n.ip = fmt.Sprint("192.0.2.", c.hosts)
	c.Logf("node %d has the address %s", id, n.ip)
	c.seeds.Store(new(c.addresses(c.Brokers()...)))
	c.bothWays([]int32{id}, append(c.Nodes(), Clients), func(l *memnet.Link) { *l = lan })
}

// Heal removes the faults of all links.
func (c *Cluster) Heal() {
	c.Logf("heal all links")
	c.bothWays(c.Nodes(), append(c.Nodes(), Clients), func(l *memnet.Link) { *l = lan })
}

// SetLinks sets the links from each of some hosts to each of others.
func (c *Cluster) SetLinks(from, to []int32, link memnet.Link) {
	c.Logf("links from %v to %v: %+v", from, to, link)
	c.oneWay(from, to, func(l *memnet.Link) { *l = link })
}

// Block drops the packets from a host to others, but not those in the other direction.
func (c *Cluster) Block(from int32, to ...int32) {
	c.Logf("drop packets from %d to %v", from, to)
	c.oneWay([]int32{from}, to, func(l *memnet.Link) { l.Blocked = true })
}

// BlockDials drops the connections that a host opens to others, but not those that they open.
func (c *Cluster) BlockDials(from int32, to ...int32) {
	c.Logf("drop connections from %d to %v", from, to)
	c.oneWay([]int32{from}, to, func(l *memnet.Link) { l.DialsBlocked = true })
}

// Cut drops all packets between a host and others.
func (c *Cluster) Cut(id int32, others ...int32) {
	c.Logf("cut %d off from %v", id, others)
	c.bothWays([]int32{id}, others, func(l *memnet.Link) { l.Blocked = true })
}

// Isolate cuts a node off from the other nodes. Clients still reach it.
func (c *Cluster) Isolate(id int32) { c.Cut(id, c.Nodes(id)...) }

func (c *Cluster) bothWays(some, others []int32, change func(*memnet.Link)) {
	c.oneWay(some, others, change)
	c.oneWay(others, some, change)
}

func (c *Cluster) oneWay(from, to []int32, change func(*memnet.Link)) {
	for _, a := range from {
		for _, b := range to {
			if a != b {
				link := c.network.Link(c.ip(a), c.ip(b))
				change(&link)
				c.network.SetLink(c.ip(a), c.ip(b), link)
			}
		}
	}
}

func (c *Cluster) ip(id int32) string {
	if id == Clients {
		return clientsIP
	}
	return c.node(id).ip
}
