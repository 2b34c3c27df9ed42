package console

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"weir/client"
	"weir/internal/report/findings"
	"weir/internal/report/status"
)

const (
	// findingsFreshness is how long open pages share a result. Each request makes all brokers evaluate
	// their rules.
	findingsFreshness = 5 * time.Second
	// findingsMaxAge limits the age of a result that is shown while the next one is requested.
	findingsMaxAge = 30 * time.Second
	// findingsOnPage is how many findings the page of a group or topic shows.
	findingsOnPage = 10
	// findingsAboveRecords is smaller, so that the records stay in view.
	findingsAboveRecords = 3
)

// findingsWait is how long a topic's page or a list waits for findings: its rows matter more.
var findingsWait = 2 * time.Second

// findingsCache has the findings that one user may see.
type findingsCache struct {
	lock   sync.Mutex
	newest *findingsRequest // possibly still running
	ended  *findingsRequest // the newest that has ended
}

// findingsRequest is one call of Findings. The fields after done are set when it is closed.
type findingsRequest struct {
	done   chan struct{}
	report findings.Report
	err    error
	ended  time.Time
}

// requestFindings returns the request whose result a page shows. A page that refreshes itself gets a
// recent result without waiting, and so does any page of a cluster that has no findings.
func (c *cluster) requestFindings(r *http.Request) *findingsRequest {
	cache := &c.findings
	cache.lock.Lock()
	defer cache.lock.Unlock()
	last := cache.ended
	if last != nil && (errors.Is(last.err, client.ErrNoFindings) || refreshes(r) && time.Since(last.ended) < findingsMaxAge) {
		if cache.newest == last && time.Since(last.ended) >= findingsFreshness {
			cache.start(c.Client)
		}
		return last
	}
	if cache.newest == last || !refreshes(r) {
		cache.start(c.Client)
	}
	return cache.newest
}

// start begins a request. The caller holds the lock.
func (f *findingsCache) start(c *client.Client) {
	q := &findingsRequest{done: make(chan struct{})}
	f.newest = q
	go func() {
		defer close(q.done)
		q.report, q.err = c.FindingsAndFacts(context.Background()) // it has its own timeouts
		q.ended = time.Now()
		f.lock.Lock()
		defer f.lock.Unlock()
		if f.newest == q {
			f.ended = q
		}
	}()
}

// findingsView is a list of findings on a page.
type findingsView struct {
	Rows          []findings.Finding
	Hidden        int    // rows that did not fit
	Missing       string // why the list may be incomplete, or ""
	Unsupported   bool   // the cluster reports no findings
	LossesUnknown bool   // no broker has made a survey
}

// view waits for the result, and returns at most limit of the wanted findings.
func (q *findingsRequest) view(ctx context.Context, limit int, wanted func(findings.Report) []findings.Finding) (v findingsView) {
	select {
	case <-q.done:
	case <-ctx.Done():
	}
	select {
	case <-q.done:
	default:
		return findingsView{Missing: "not all brokers have responded yet"}
	}
	if v.Unsupported = errors.Is(q.err, client.ErrNoFindings); q.err != nil && !v.Unsupported {
		v.Missing = safeText(q.err.Error())
	}
	all := wanted(q.report)
	v.Rows, v.Hidden = all[:min(len(all), limit)], max(len(all)-limit, 0)
	return v
}

func (q *findingsRequest) ofGroup(ctx context.Context, group string, topics []string) findingsView {
	return q.view(ctx, findingsOnPage, func(r findings.Report) []findings.Finding { return r.OfGroup(group, topics) })
}

func (q *findingsRequest) ofTopic(ctx context.Context, topic string, limit int) findingsView {
	ctx, cancel := context.WithTimeout(ctx, findingsWait)
	defer cancel()
	return q.view(ctx, limit, func(r findings.Report) []findings.Finding {
		return slices.DeleteFunc(slices.Clone(r.All), func(f findings.Finding) bool {
			return f.Topic != topic || f.Severity == findings.Fact && f.Group != "" // those are on the group's page
		})
	})
}

// forList returns the report for a list of groups, and why it may be incomplete.
func (q *findingsRequest) forList(ctx context.Context) (report findings.Report, missing string) {
	ctx, cancel := context.WithTimeout(ctx, findingsWait)
	defer cancel()
	v := q.view(ctx, 0, func(r findings.Report) []findings.Finding {
		report = r
		return nil
	})
	return report, v.Missing
}

// troubledGroup is a group with the names of the findings that mark it in lists.
type troubledGroup struct {
	Name     string
	Problems []string
}

// findTroubledGroups returns the groups that have a problem with a topic. A finding without a topic counts
// only for the group whose lag the topic's row shows.
func findTroubledGroups(report findings.Report, topic, lagGroup string) (groups []troubledGroup) {
	names := []string{lagGroup}
	var relevant []findings.Finding
	for _, f := range report.All {
		if f.Topic == topic || f.Topic == "" && f.Group == lagGroup {
			relevant, names = append(relevant, f), append(names, f.Group)
		}
	}
	report.All = relevant
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if problems := report.Problems(name, []string{topic}); name != "" && len(problems) > 0 {
			groups = append(groups, troubledGroup{name, problems})
		}
	}
	return groups
}

func showFindings(k *cluster, r *http.Request) (*page, error) {
	q := k.requestFindings(r)
	_, state, err := k.ReadCluster(r.Context())
	v := q.view(r.Context(), listLength, func(r findings.Report) []findings.Finding { return r.All })
	if v.LossesUnknown = err != nil || state.Totals == nil; !v.LossesUnknown {
		v.Rows = append(status.LostDataFindings(&state.Cluster, time.Now()), v.Rows...)
	}
	return &page{Template: "findings", Title: "Findings", Section: "findings", Data: v}, nil
}
