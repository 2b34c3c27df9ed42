package proxy

import "fmt"

// brokerConns has the connections of a client to the brokers of a cluster.
type brokerConns struct {
	conn    *conn
	cluster *cluster
	site    *site                 // set if topics live in several clusters
	brokers map[int32]*brokerConn // by broker id
	ended   []*brokerConn         // connections that were replaced in brokers
}

// brokerConn returns an open connection to a broker, or to any broker if id is -1.
func (b *brokerConns) brokerConn(id int32) (*brokerConn, error) {
	if open := b.brokers[id]; open != nil {
		if b.cluster.leadsToWrongBroker(id, open.upstream) {
			open.upstream.Close()
			<-open.ended
		}
		renew := open.upstream.mustRenewLogin(b.conn.proxy.cfg.Now)
		if !open.hasEnded() && (!renew || open.reauthenticate() == nil) {
			return open, nil
		}
		b.ended = append(b.ended, open)
		delete(b.brokers, id)
		for len(b.ended) > 8 { // they have ended, so close returns at once
			b.ended[0].close()
			b.ended = b.ended[1:]
		}
	}
	opened, err := b.dialBroker(id)
	if err != nil {
		return nil, err
	}
	b.brokers[id] = opened
	return opened, nil
}

// dialBroker connects to a broker, or to any broker if id is -1.
func (b *brokerConns) dialBroker(id int32) (*brokerConn, error) {
	if b.site != nil && b.site.down.Load() {
		return nil, fmt.Errorf("%w: %w", errDial, errSiteDown)
	}
	seesOneBroker := id >= 0 && b.conn.seesOneBroker.Load()
	if seesOneBroker {
		if err := b.cluster.checkNotSilent(id); err != nil {
			return nil, err
		}
	}
	opened, err := dialBrokerConn(b.conn, b.cluster, id)
	if err != nil && seesOneBroker {
		b.cluster.probe(b.cluster.brokerAddr(id)) // the next request must not wait for a silent broker again
	}
	if err != nil && b.site != nil {
		b.site.reportFailure()
	}
	return opened, err
}

// closeBrokers closes the connections to all brokers.
func (b *brokerConns) closeBrokers() {
	for _, open := range b.brokers {
		open.close()
	}
	for _, old := range b.ended {
		old.close()
	}
}
