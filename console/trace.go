package console

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/lazyregexp"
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

// traceEvents sends the requests of a client as they happen, as server-sent events.
func (s *Console) traceEvents(w http.ResponseWriter, r *http.Request) {
	k := s.user(r)
	if k == nil {
		http.Error(w, "Log in first.", http.StatusUnauthorized)
		return
	}
	if s.config.Trace == nil {
		http.Error(w, "Only the console of a Weir broker can show client requests.", http.StatusNotFound)
		return
	}
	if err := k.mayTrace(r); err != nil {
		page := failed(err)
		http.Error(w, fmt.Sprint(page.Data), page.Status)
		return
	}
	s.addStreams(1)
	defer s.addStreams(-1)
	client := r.URL.Query().Get("client")
	exchanges, ok := s.config.Trace(r.Context(), client)
	if !ok {
		http.Error(w, "Too many traces are running on this broker.", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	out := http.NewResponseController(w)
	fmt.Fprint(w, ": watching\n\n")
	_ = out.Flush()
	names := topicNames{cluster: k}
	for x := range exchanges {
		if client == "" && x.Client == clientID {
			continue // what this page itself causes
		}
		line, _ := json.Marshal(TraceLine{
			Time:     x.Time,
			Client:   safe(x.Client),
			Remote:   x.Remote,
			User:     safe(x.Principal),
			API:      fmt.Sprintf("%s v%d", x.API, x.Version),
			Took:     since(x.Took),
			Request:  names.add(r.Context(), safeText(x.Request)),
			Response: names.add(r.Context(), safeText(x.Response)),
			Missed:   x.Missed,
		})
		if _, err := fmt.Fprintf(w, "data: %s\n\n", line); err != nil || out.Flush() != nil {
			return
		}
	}
}

// topicNames writes the names of topics beside their ids. New clients send only the ids.
type topicNames struct {
	*cluster
	known map[string]string // by id
	asked time.Time
}

var topicID = lazyregexp.New(`TopicID: [\w-]{22}`)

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
func (c *cluster) mayTrace(r *http.Request) error {
	return c.mayAlter(r, "To trace clients, a user needs Alter on the cluster.")
}

// mayAlter returns an error with the text refusal unless the user may change the cluster.
func (c *cluster) mayAlter(r *http.Request, refusal string) error {
	if c.user == "" {
		return nil
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	answer, err := c.Call(r.Context(), "describeCluster", req)
	if err != nil {
		return err
	}
	if answer.(*kmsg.DescribeClusterResponse).ClusterAuthorizedOperations&(1<<kmsg.ACLOperationAlter) == 0 {
		return &failure{http.StatusForbidden, refusal}
	}
	return nil
}
