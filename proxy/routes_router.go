package proxy

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// topicRouter is the forwarder of a client connection if topics live in several clusters. It has a
// router for each cluster, and decides which of them get a request. If several do, their responses
// are combined.
type topicRouter struct {
	*router // of the home cluster
	sites   *sites
	routers []*router // by the index of the cluster
	// The index of the cluster whose broker the client named; the home if the client named none.
	clientSite int
}

// slowSite is how long a Metadata response waits for a cluster. After that it contains what the
// proxy knows of that cluster.
const slowSite = 5 * time.Second

func newTopicRouter(c *conn, s *sites) *topicRouter {
	home := newRouter(c)
	t := &topicRouter{router: home, sites: s, clientSite: homeSite}
	for _, site := range s.all {
		r := home
		if site.index != homeSite {
			r = &router{
				brokerConns: brokerConns{
					conn: c, cluster: site.cluster, brokers: map[int32]*brokerConn{},
				},
				clientBroker: -1,
				view: &clientView{
					cluster: site.cluster, host: c.view.host, generation: site.cluster.generation.Load(),
				},
				replies: home.replies, // the router of the home writes all responses, in order
			}
		}
		r.site = site
		t.routers = append(t.routers, r)
	}
	return t
}

// close implements forwarder.
func (t *topicRouter) close() {
	t.router.close()
	for _, r := range t.routers[1:] {
		r.closeBrokers()
	}
}

// forwardUnread implements forwarder. A Produce to the broker that the client named is forwarded
// without being decoded if it has one topic, which lives there.
func (t *topicRouter) forwardUnread(request pendingRequest, size int) (done bool, err error) {
	if request.undecodable || request.key != int16(kmsg.Produce) || t.offeredSite() == nil {
		return false, nil
	}
	start, err := t.conn.peekProduceStart(size)
	if err != nil {
		return false, err
	}
	isRenamed := len(start.Topic) > 0 && t.sites.names.renames(t.clientSite)
	isRefused := len(start.TransactionalID) > 0 && t.clientSite != homeSite
	if isRenamed || isRefused || !t.sites.hasOnlyTopic(t.clientSite, &start.ProduceStart) {
		return false, nil
	}
	return t.routers[t.clientSite].forwardUnread(request, size)
}

// hasOnlyTopic reports whether a Produce has a single topic, which lives in a cluster.
func (s *sites) hasOnlyTopic(site int, start *protocol.ProduceStart) bool {
	return start.Topics == 1 && s.siteOfTopic(string(start.Topic), start.TopicID) == site
}

// offeredSite returns the router that has the broker that the client named, or nil.
func (t *topicRouter) offeredSite() *router {
	if r := t.routers[t.clientSite]; r.offeredClientBroker() >= 0 {
		return r
	}
	return nil
}

// forwardDecoded implements forwarder.
func (t *topicRouter) forwardDecoded(request pendingRequest, decoded kmsg.Request, frame *heldFrame) error {
	return t.finishForward(t.sendToSites(request, decoded, frame), frame)
}

// askBroker implements forwarder.
func (t *topicRouter) askBroker(req kmsg.Request) (kmsg.Response, error) {
	request := pendingRequest{key: req.Key(), version: req.GetVersion()}
	rep := t.sendToSites(request, req, t.conn.ownFrame(req))
	defer rep.release()
	return rep.awaitResponse()
}

// askCluster sends a request of the proxy itself to the brokers of a cluster that are responsible
// for it, and waits for the response. Byte slices in the response are not valid.
func (r *router) askCluster(req kmsg.Request) (kmsg.Response, error) {
	request := pendingRequest{key: req.Key(), version: req.GetVersion()}
	rep := r.sendRequest(request, req, r.conn.ownFrame(req), true)
	defer rep.release()
	return rep.awaitResponse()
}

// ownFrame returns a frame for a request of the proxy itself, which has only a header.
func (c *conn) ownFrame(req kmsg.Request) *heldFrame {
	empty := kmsg.RequestForKey(req.Key())
	empty.SetVersion(req.GetVersion())
	b, _ := c.encodeAskedRequest(empty, 0) // the only string is a client id, which came from a header
	return &heldFrame{header: b[4 : len(b)-len(empty.AppendTo(nil))], outdated: true}
}

// sendToSite sends a request, or a part of one, to a cluster.
func (t *topicRouter) sendToSite(site int, request pendingRequest, req kmsg.Request, frame *heldFrame) *reply {
	if site == nowhere {
		return t.refuse(request, req, protocol.UnknownTopicID, "")
	}
	if produce, ok := req.(*kmsg.ProduceRequest); ok && site != homeSite && produce.TransactionID != nil {
		return t.refuseCrossing(request, req, crossingTransaction, t.sites.firstTopic(produce))
	}
	return t.routers[site].sendRequest(request, req, frame, false)
}

// firstTopic returns the name of the first topic to which a request produces.
func (s *sites) firstTopic(q *kmsg.ProduceRequest) string {
	topic := q.Topics[0]
	site := s.siteOfTopic(topic.Topic, topic.TopicID)
	if topic.Topic != "" || site == nowhere {
		return topic.Topic
	}
	name, _ := s.names.clientName(site, s.all[site].cluster.metadata.topicName(topic.TopicID))
	return name
}

// refuse answers a request or a part of one with an error.
func (t *topicRouter) refuse(request pendingRequest, req kmsg.Request, code protocol.Code, why string) *reply {
	return t.respondWith(request, filter.Refusal(req, code, why))
}

// respondWith answers a request or a part of one with a response that the proxy has made.
func (t *topicRouter) respondWith(request pendingRequest, resp kmsg.Response) *reply {
	leg := &reply{router: t.router, request: request, plan: routePlan{response: resp}}
	return t.combine(request, mergeResponses, leg)
}

// combine returns the reply to a request that several clusters answer. merge combines their
// responses.
func (t *topicRouter) combine(
	request pendingRequest, merge func([]kmsg.Response) kmsg.Response, legs ...*reply,
) *reply {
	return &reply{router: t.router, request: request, legs: legs, merge: merge}
}

// sendParts sends a part of a request to each cluster, and merges the responses.
func (t *topicRouter) sendParts(request pendingRequest, parts map[int32]kmsg.Request, frame *heldFrame) *reply {
	var legs []*reply
	frame.outdated = true
	for _, p := range planParts(parts).parts { // in order
		legs = append(legs, t.sendToSite(int(p.brokerID), request, p.request, frame))
	}
	request.brokerID = severalBrokers
	return t.combine(request, mergeResponses, legs...)
}

// mergeLegs waits for the responses of several clusters and combines them.
func (rep *reply) mergeLegs() (kmsg.Response, error) {
	all := make([]kmsg.Response, len(rep.legs))
	for i, leg := range rep.legs {
		var err error
		all[i], err = leg.awaitResponse()
		if err != nil {
			return nil, err
		}
	}
	return rep.merge(all), nil
}

// awaitResponse waits for the response of a cluster, and returns it as the client sees that
// cluster.
func (rep *reply) awaitResponse() (kmsg.Response, error) {
	switch {
	case rep.legs != nil:
		return rep.mergeLegs()
	case rep.plan.response != nil:
		return rep.plan.response, nil
	}
	if err := rep.awaitCalls(); err != nil {
		return nil, err
	}
	return rep.mergeCalls()
}
