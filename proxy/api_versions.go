package proxy

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// answerUnknownApiVersions answers an ApiVersions request of an unknown version in version 0, which
// every client can read (KIP-511).
func (c *conn) answerUnknownApiVersions(size int, h protocol.Header) error {
	if err := c.fromClient.dropNext(4 + size); err != nil {
		return err
	}
	api, _ := protocol.Lookup(h.Key)
	most := c.cluster.chain.Load().Limit(api)
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = int16(protocol.UnsupportedVersion)
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: api.Key, MinVersion: 0, MaxVersion: most}}
	return c.forwarder.respond(pendingRequest{key: h.Key, correlation: h.CorrelationID}, resp)
}

// removeExpectedBroker removes the cluster and the broker that a client expects (KIP-1242), so that
// any broker accepts the request.
func removeExpectedBroker(q *kmsg.ApiVersionsRequest) {
	q.ClusterID = nil
	q.NodeID = -1
}

// limitVersions removes API keys and versions from an ApiVersions response that the proxy or its
// filters do not support.
func (c *cluster) limitVersions(r *kmsg.ApiVersionsResponse) {
	chain := c.chain.Load()
	passUnknown := c.config().PassUnknown
	kept := r.ApiKeys[:0]
	for _, k := range r.ApiKeys {
		// Nobody has to decode the versions that the proxy does not know.
		passes := passUnknown && chain.PassesUnknown(k.ApiKey)
		api, known := protocol.Lookup(k.ApiKey)
		if !known {
			if passes {
				kept = append(kept, k)
			}
			continue
		}
		most := chain.Limit(api)
		if most < api.Max || !passes {
			k.MaxVersion = min(k.MaxVersion, most)
		}
		if api.Listeners&protocol.OnBroker != 0 && k.MinVersion <= k.MaxVersion {
			kept = append(kept, k)
		}
	}
	r.ApiKeys = kept
}

// offerSASL adds the SASL requests that the proxy serves to an ApiVersions response.
func offerSASL(r *kmsg.ApiVersionsResponse) {
	// librdkafka accepts only this range, and uses version 1.
	offerVersions(r, kmsg.SASLHandshake, 0, 1)
	offerVersions(r, kmsg.SASLAuthenticate, 0, 2)
}

// offerVersions sets the versions of an API key in an ApiVersions response.
func offerVersions(r *kmsg.ApiVersionsResponse, key kmsg.Key, least, most int16) {
	for i := range r.ApiKeys {
		k := &r.ApiKeys[i]
		if k.ApiKey == int16(key) {
			k.MinVersion = least
			k.MaxVersion = most
			return
		}
	}
	k := kmsg.NewApiVersionsResponseApiKey()
	k.ApiKey = int16(key)
	k.MinVersion = least
	k.MaxVersion = most
	r.ApiKeys = append(r.ApiKeys, k)
}
