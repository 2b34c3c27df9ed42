package audit

import (
	"encoding/json"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// Line is the record of one exchange.
type Line struct {
	Time       time.Time `json:"time"`
	Cluster    string    `json:"cluster,omitempty"`
	Broker     int32     `json:"broker"` // -1 for the bootstrap address
	Client     string    `json:"client"`
	Principal  string    `json:"principal,omitempty"`
	ClientID   string    `json:"client_id"`
	API        string    `json:"api"`
	Version    int16     `json:"version"`
	Bytes      int       `json:"request_bytes"`
	Answered   int       `json:"response_bytes"`
	TookMs     float64   `json:"took_ms"`
	Refused    string    `json:"refused,omitempty"`
	Topics     []string  `json:"topics,omitempty"`      // the id of a topic whose name is unknown
	MoreTopics bool      `json:"more_topics,omitempty"` // the request has more than those
	// Result is "ok", or the first error code in the response. It is empty if the filter has read no response.
	Result string            `json:"result,omitempty"`
	Errors map[string]string `json:"errors,omitempty"` // the first error code of each topic that has one
}

// Filter writes a Line for each exchange.
type Filter struct {
	keys    []int16
	ids     filter.TopicIDs
	entries sync.Pool // of *entry
	reads   reads

	mu    sync.Mutex
	lines io.Writer
}

// New returns a filter that writes to lines. keys are Kafka's names of the API keys to audit;
// without any, all are audited.
func New(lines io.Writer, keys []string) (*Filter, error) {
	all, err := filter.Keys(keys)
	slices.Sort(all)
	return &Filter{keys: slices.Compact(all), lines: lines}, err
}

// Hooks implements filter.Filter.
func (f *Filter) Hooks() (hooks []filter.Hook) {
	for _, key := range f.keys {
		hooks = append(hooks, filter.Hook{Key: key, After: f.writeLine})
	}
	for _, a := range protocol.APIs {
		isAudited := slices.Contains(f.keys, a.Key) || slices.Contains(f.keys, filter.EveryKey)
		if !isAudited || a.Listeners&protocol.OnBroker == 0 {
			continue
		}
		hook := filter.Hook{Key: a.Key, Response: f.noteResult}
		if inRequest, _ := filter.HasNames(a.Key); inRequest && filter.HasTopics(a.Key) {
			hook.Request = f.noteTopics
		}
		if kmsg.Key(a.Key) == kmsg.Produce {
			hook.Before, hook.OnDemand = f.noteProducedTopic, true
		}
		hooks = append(hooks, hook)
	}
	return hooks
}

// writeLine writes the Line of a complete exchange.
func (f *Filter) writeLine(x *filter.Exchange) {
	e := f.entryOf(x)
	defer f.entries.Put(e)
	l := &e.line
	*l = Line{
		Time: x.Received.UTC(), Cluster: x.Cluster, Broker: x.Broker,
		Client: x.Client.Remote, Principal: x.Client.Principal, ClientID: x.ClientID,
		Version: x.Version, Bytes: x.Bytes, Answered: x.Answered,
		TookMs: float64(x.Took.Microseconds()) / 1000, Topics: l.Topics, MoreTopics: l.MoreTopics,
		Result: l.Result, Errors: l.Errors,
	}
	if a, ok := protocol.Lookup(x.Key); ok {
		l.API = a.Name
	}
	if x.Code != protocol.None {
		l.Refused = x.Code.String()
	}
	e.text.Reset()
	_ = json.NewEncoder(&e.text).Encode(l) // JSON can hold every value of a Line
	f.mu.Lock()
	defer f.mu.Unlock()
	_, _ = f.lines.Write(e.text.Bytes()) // the exchange is complete, whether or not this fails
}
