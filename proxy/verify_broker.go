package proxy

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// verifyBroker runs before each request of a client is forwarded. It ends a connection that has gone to a
// bootstrap server in place of the client's broker. To find that out, and if only clients can authenticate,
// it lists the brokers on the client's connection. That needs no permission.
func (d *directForwarder) verifyBroker(request *pendingRequest) error {
	c := d.conn
	if err := d.connect(); err != nil {
		return err
	}
	if !d.upstream.isGuess && !c.cluster.needsClients.Load() {
		return nil
	}
	switch kmsg.Key(request.key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate:
		return nil
	case kmsg.Metadata: // any broker can serve it, and its response lists the brokers
		if !d.hasListed {
			d.hasListed = true
			return nil
		}
	}
	if request.headless {
		return nil
	}
	if d.mustAsk(request.received) {
		resp, err := d.askBroker(&kmsg.MetadataRequest{Version: leastMetadataVersion, Topics: []kmsg.MetadataRequestTopic{}})
		if err != nil {
			return fmt.Errorf("cannot list the brokers: %w", err)
		}
		metadata := resp.(*kmsg.MetadataResponse)
		if !c.cluster.isListed() {
			c.cluster.noteBrokers(metadata)
		}
		if err := c.cluster.learnBrokers(c.view.generation, metadata.Brokers); err != nil {
			return err
		}
	}
	if c.cluster.leadsToWrongBroker(c.brokerID, d.upstream) {
		return errWrongBroker // the client connects again, and then reaches the right broker
	}
	if c.cluster.brokerAddr(c.brokerID) != "" {
		d.upstream.isGuess = false
	}
	return nil
}

// mustAsk reports whether it is time to list the brokers. An offline broker is not listed, so a guess is
// verified repeatedly.
func (d *directForwarder) mustAsk(now time.Time) bool {
	c := d.conn.cluster
	if d.upstream.isGuess {
		if now.Sub(d.verifiedAt) < c.retryPause() {
			return false
		}
		d.verifiedAt = now
		return true
	}
	last := c.askedAt.Load()
	// The response would wait for those to earlier requests, and the client's next request with it.
	return now.UnixNano()-last >= int64(c.proxy.cfg.refreshEvery) && d.queue.len() == 0 &&
		c.askedAt.CompareAndSwap(last, now.UnixNano())
}
