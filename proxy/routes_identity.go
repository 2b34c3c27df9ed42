package proxy

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Clients since Kafka 4.4 name the cluster and the broker that they expect at an address
// (KIP-1242). With routes, the id of the cluster depends on the names in them, and the proxy
// accepts any id: Java clients 4.4 throw an exception from poll if another response arrives together
// with REBOOTSTRAP_REQUIRED. So a client can have outdated routes whichever id it names, and the
// topics of each request decide where it goes.

// clusterID returns the id that clients see if the home has the id home, or nil for nil. It has the
// form of Kafka's ids, and is the same for all proxies with the same routes.
func (s *sites) clusterID(home *string) *string {
	if home == nil {
		return nil
	}
	sum := sha256.Sum256([]byte(*home + s.described))
	id := base64.RawURLEncoding.EncodeToString(sum[:16])
	return &id
}

// latestID returns the id of the cluster at the latest visit, or nil if it was never reached.
func (s *site) latestID() *string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.id
}

// describeRoutes describes the topics in routes. The addresses of their clusters are left out, as
// proxies may reach a cluster in different ways.
func describeRoutes(routes []Route) (text string) {
	for _, r := range routes {
		text += fmt.Sprintf("\n%q %q", r.Topics, r.Renamed)
	}
	return text
}

// noteClientBroker notes which broker a client expects at its connection.
func (t *topicRouter) noteClientBroker(q *kmsg.ApiVersionsRequest) {
	if q.Version < 5 { // the first version in which a client names a broker
		return
	}
	t.clientSite = t.sites.siteOfBroker(q.NodeID)
	for i, r := range t.routers {
		r.clientBroker = -1
		if i == t.clientSite {
			r.clientBroker = r.site.brokerIDThere(q.NodeID)
		}
	}
	q.NodeID = t.router.clientBroker
}
