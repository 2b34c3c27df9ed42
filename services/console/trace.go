package console

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"time"

	"weir/broker/trace"
	"weir/internal/text/lazyregexp"
	"weir/security/acl"
)

// TraceLine is a request with its response, as /trace/events sends it.
type TraceLine struct {
	Time              time.Time
	Client            string
	Remote, User      string
	API, Took         string
	Request, Response string
	Missed            int64 `json:",omitempty"` // requests that were left out before this one
}

type tracePage struct {
	Client string
	Off    bool // the console is not part of a broker
}

func (s *Console) trace(_ *cluster, r *http.Request) (*page, error) {
	return &page{Template: "trace", Title: "Trace", Section: "trace",
		Data: tracePage{r.URL.Query().Get("client"), s.config.Trace == nil}}, nil
}

// userTraces is how many of the broker's traces one user can have, if there are other users.
const userTraces = 4

// traceEvents sends the requests of a client as they happen, as server-sent events.
func (s *Console) traceEvents(k *cluster, w http.ResponseWriter, r *http.Request) error {
	if s.config.Trace == nil {
		return notFound("Only the console of a Weir broker can show client requests.")
	}
	if err := k.mayTrace(r.Context()); err != nil {
		return err
	}
	if !s.isOpen() {
		if !s.traced.take(k.caller.User) {
			return &failure{http.StatusServiceUnavailable, "Too many traces are running for your user."}
		}
		defer s.traced.release(k.caller.User)
	}
	ctx, stop := s.watch(k, w, r, k.mayTrace)
	defer stop()
	k.setClusterID(ctx, w.Header())
	client := r.URL.Query().Get("client")
	exchanges, ok := s.config.Trace(ctx, client)
	if !ok {
		return &failure{http.StatusServiceUnavailable, "Too many traces are running on this broker."}
	}
	e := k.event("Trace", "Cluster:"+acl.ClusterName)
	e.Detail = "client=" + cmp.Or(client, "<all>")
	s.config.Audit.Granted(e)
	next := make(chan trace.Exchange)
	go func() {
		defer close(next)
		for x := range exchanges {
			if client == "" && x.Client == clientID {
				continue // what this page itself causes
			}
			select {
			case next <- x:
			case <-ctx.Done():
				return
			}
		}
	}()
	out := beginEvents(w, "watching")
	defer out.end(ctx)
	names := topicNames{cluster: k}
	for beat := time.Tick(heartbeat); out.keepAlive(); {
		select {
		case x, ok := <-next:
			if !ok || !out.send(names.line(ctx, x)) {
				return nil
			}
		case <-beat:
		}
	}
	return nil
}

// setClusterID lets weir trace verify that it has reached the right cluster. A trace must also begin
// while the cluster does not respond.
func (c *cluster) setClusterID(ctx context.Context, h http.Header) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if m, err := c.admin.BrokerMetadata(ctx); err == nil {
		h.Set("Weir-Cluster-Id", m.Cluster)
	}
}

// topicNames writes the names of topics beside their ids. New clients send only the ids.
type topicNames struct {
	*cluster
	known map[string]string // by id
	asked time.Time
}

var topicID = lazyregexp.New(`TopicID: [\w-]{22}`)

func (n *topicNames) line(ctx context.Context, x trace.Exchange) TraceLine {
	return TraceLine{
		Time:     x.Time,
		Client:   safe(x.Client),
		Remote:   x.Remote,
		User:     safe(x.Principal),
		API:      fmt.Sprintf("%s v%d", x.API, x.Version),
		Took:     since(x.Took),
		Request:  n.add(ctx, safeText(x.Request)),
		Response: n.add(ctx, safeText(x.Response)),
		Missed:   x.Missed,
	}
}

func (n *topicNames) add(ctx context.Context, text string) string {
	return topicID().ReplaceAllStringFunc(text, func(found string) string {
		id := found[len("TopicID: "):]
		if n.known[id] == "" && time.Since(n.asked) > time.Second {
			n.load(ctx)
		}
		if n.known[id] == "" {
			return found
		}
		return found + " (" + n.known[id] + ")"
	})
}

func (n *topicNames) load(ctx context.Context) {
	n.asked = time.Now()
	n.known = map[string]string{}
	topics, _ := n.admin.ListTopicsWithInternal(ctx) // without an answer, the ids have to do
	for name, t := range topics {
		n.known[base64.RawURLEncoding.EncodeToString(t.ID[:])] = name
	}
}

// mayTrace returns an error unless the user may see what others do.
func (c *cluster) mayTrace(ctx context.Context) error {
	if ok, err := c.altersCluster(ctx); ok || err != nil {
		return err
	}
	return c.deny("Trace", "Cluster:"+acl.ClusterName, "To trace clients, a user needs Alter on the cluster.")
}
