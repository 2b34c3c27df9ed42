package shadow

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/budget"
	"weir/proxy/filter"
)

// Config configures the filter.
type Config struct {
	Topics []string // names, where * matches any characters
	// Name is the name of a topic in the second cluster, where * stands for its name in the first.
	// An empty Name means "*".
	Name string
	// Buffer limits the bytes of the records that wait for the second cluster; 0 means 64 MiB, or
	// less under a memory limit.
	Buffer int
	// Upstream lists brokers of the second cluster, as host:port.
	Upstream []string
	// Dial connects to a broker of the second cluster. Its connections are ready for requests, and
	// can have the method RenewAt of those of connect.New.
	Dial Dial
}

// defaultBuffer returns the default of Config.Buffer.
func defaultBuffer() int { return budget.Process().Limits.Share("shadow", 8, 64<<20).Size() }

// Filter copies produced records to a second cluster.
type Filter struct {
	topics   []string
	name     string
	ids      filter.TopicIDs
	copier   *copier
	replaced atomic.Bool // another filter has taken over the copier
}

// New returns a filter. It does not connect to the second cluster before there are records to copy.
func New(c Config, log *slog.Logger) (*Filter, error) {
	if len(c.Topics) == 0 {
		return nil, errors.New(`no topics are configured: use "*" for all`)
	}
	for _, p := range c.Topics {
		if err := filter.CheckPattern(p); err != nil {
			return nil, fmt.Errorf("topics: %q: %w", p, err)
		}
	}
	name := cmp.Or(c.Name, "*")
	isOneTopic := len(c.Topics) == 1 && !strings.ContainsAny(c.Topics[0], `*?[\`)
	switch {
	case !strings.Contains(name, "*") && !isOneTopic:
		return nil, fmt.Errorf("name: all topics would become %q: use * as a placeholder for the topic name", name)
	case c.Buffer < 0:
		return nil, fmt.Errorf("buffer: %d is negative", c.Buffer)
	case len(c.Upstream) == 0:
		return nil, errors.New("upstream: the address of the second cluster is missing")
	}
	goal := target{addrs: c.Upstream, dial: c.Dial, keepsNames: name == "*"}
	return &Filter{
		topics: c.Topics, name: name, copier: newCopier(goal, cmp.Or(c.Buffer, defaultBuffer()), log),
	}, nil
}

// Hooks implements filter.Filter.
func (f *Filter) Hooks() []filter.Hook {
	produce := filter.OnRequest(f.keepRecords)
	produce.Start = f.seesStart
	produce.Until = 1 // a request of which only the start was read has no records to copy
	produce.Response = filter.OnResponse(f.copyAcknowledged).Response
	produce.After = f.copyUnanswered
	end := filter.OnRequest(f.noteEnd)
	end.Response = filter.OnResponse(f.endTransaction).Response
	return []filter.Hook{
		produce, end, filter.OnResponse(f.abortTransaction), filter.OnResponse(f.learnCluster),
	}
}

// Succeed implements filter.Successor. Records that wait for the second cluster keep their order,
// and the metrics go on.
func (f *Filter) Succeed(old filter.Filter) {
	before, ok := old.(*Filter)
	if !ok || before.replaced.Swap(true) {
		return
	}
	next := f.copier
	f.copier = before.copier
	f.copier.replaceTarget(next.target, next.limit, next.log)
}

// closePatience is how long Close waits for the second cluster.
const closePatience = 5 * time.Second

// Close stops copying. It waits a few seconds for records that the second cluster does not have
// yet.
func (f *Filter) Close() error {
	if !f.replaced.Load() {
		f.copier.close(closePatience)
	}
	return nil
}

// learnCluster notes the id of the first cluster, which the second must not have.
func (f *Filter) learnCluster(_ *filter.Exchange, r *kmsg.MetadataResponse) error {
	if r.ClusterID != nil {
		f.copier.learnSource(*r.ClusterID)
	}
	return nil
}

// copies reports whether the records of a topic are copied.
func (f *Filter) copies(topic string) bool { return topic != "" && filter.MatchesAny(f.topics, topic) }

// nameThere returns the name of a topic in the second cluster.
func (f *Filter) nameThere(topic string) string {
	if f.name == "*" {
		return topic
	}
	return strings.ReplaceAll(f.name, "*", topic)
}
