package broker

import (
	"sync"

	"weir/broker/trace"
)

// peers has the addresses at which the brokers of a Cluster listen for each other. A broker adds
// its address before it is ready, because brokers that start again need a majority to become ready.
type peers struct {
	mu        sync.Mutex
	addresses map[string]string // the latest address for each node id
	running   func() []*Broker  // the brokers that have started, by node id
	tap       trace.Tap         // the requests to all brokers
}

// withBroker returns all running brokers of the Cluster that b belongs to, or only b.
func (p *peers) withBroker(b *Broker) []*Broker {
	if p == nil {
		return []*Broker{b}
	}
	return p.running()
}

func (p *peers) addAddress(b *Broker) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.addresses == nil {
		p.addresses = map[string]string{}
	}
	p.addresses[b.settings.String("node.id")] = b.calls.Address()
}

// otherAddresses returns the addresses of the other brokers.
func (p *peers) otherAddresses(b *Broker) (others []string) {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, address := range p.addresses {
		if id != b.settings.String("node.id") {
			others = append(others, address)
		}
	}
	return others
}
