package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/report/permits"
)

const (
	defaultKeySince = "1h"
	// keyRows is how many records the search for a key shows, and holds of each topic that it is reading.
	keyRows = 200
	// keySearches is how many times a topic's budget the search may take in all.
	keySearches = 3
	// parallelTopics is how many topics it reads concurrently.
	parallelTopics = 2
)

var errKeyOutOfTime = errors.New("the search has run out of time before this topic")

// keyQuery is the form that follows a key through topics.
type keyQuery struct {
	Key    string
	Topics string // separated by commas or spaces; "" for all
	Since  string // "" for all records
	Zone   string
}

type keyRow struct {
	row
	Topic string
}

// keyGap is a topic that may have more records with the key.
type keyGap struct{ Topic, Why, Search string }

type keyPage struct {
	Search   keyQuery
	Mistake  string
	Searched int // topics, without those that the search has not begun
	Since    time.Time
	Rows     []keyRow
	Found    int // can be more than the rows
	Gaps     []keyGap
	Denied   []string // topics that the user may not read
}

// listUserTopics returns the topics that the user may describe, by name, without the brokers' own.
func (c *connection) listUserTopics(ctx context.Context) ([]kadm.TopicDetail, error) {
	m, err := c.admin.Metadata(ctx)
	return slices.DeleteFunc(m.Topics.Sorted(), func(t kadm.TopicDetail) bool { return t.IsInternal }), err
}

func (s *Console) followKey(k *cluster, r *http.Request) (*page, error) {
	v := r.URL.Query()
	p := &keyPage{Search: keyQuery{v.Get("key"), v.Get("topics"), strings.TrimSpace(v.Get("since")), v.Get("zone")}}
	if !v.Has("since") {
		p.Search.Since = defaultKeySince
	}
	shown := &page{Template: "flow-key", Title: "Follow a key", Section: "flow", Data: p}
	all, err := k.listUserTopics(r.Context())
	if err != nil {
		return nil, err
	}
	topics, search, err := p.choose(all)
	if err != nil {
		p.Mistake, shown.Status = err.Error(), http.StatusBadRequest
		return shown, nil
	}
	end := time.Now().Add(keySearches * s.searchTime)
	var searching sync.WaitGroup
	var lock sync.Mutex
	slots := make(chan struct{}, parallelTopics)
	for _, t := range topics {
		slots <- struct{}{}
		searching.Go(func() {
			defer func() { <-slots }()
			rows, why, err := k.findKey(r.Context(), t, search, min(s.searchTime, time.Until(end)))
			lock.Lock()
			defer lock.Unlock()
			p.add(t.Topic, rows, why, err, search)
		})
	}
	searching.Wait()
	slices.Sort(p.Denied)
	slices.SortFunc(p.Gaps, func(a, b keyGap) int { return strings.Compare(a.Topic, b.Topic) })
	return shown, nil
}

// choose returns the topics of the form, and the query with which each topic's page would search.
func (p *keyPage) choose(all []kadm.TopicDetail) (topics []kadm.TopicDetail, search url.Values, err error) {
	if p.Search.Key == "" {
		return nil, nil, invalid("Enter a key.")
	}
	search = url.Values{"key": {p.Search.Key}, "order": {"oldest"}}
	if p.Search.Since != "" {
		if p.Since, err = parseTime(p.Search.Since, p.Search.Zone, time.Now()); err != nil {
			return nil, nil, invalid("Enter a time in “Since”: %s. Leave it empty to search all records.", timeExamples)
		}
		search.Set("order", "time")
		search.Set("at", iso(p.Since))
	}
	names := strings.Fields(strings.ReplaceAll(p.Search.Topics, ",", " "))
	if len(names) == 0 {
		return all, search, nil
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		i, ok := slices.BinarySearchFunc(all, name, func(t kadm.TopicDetail, name string) int { return strings.Compare(t.Topic, name) })
		if !ok {
			return nil, nil, invalid("The flow has no topic “%s”. Separate the names with commas.", safe(name))
		}
		topics = append(topics, all[i])
	}
	return topics, search, nil
}

// findKey returns a topic's oldest records with the key, and why it may have others.
func (c *cluster) findKey(
	ctx context.Context, t kadm.TopicDetail, search url.Values, budget time.Duration,
) (rows []row, why string, err error) {
	if permits.LacksOnTopic(ctx, kmsg.ACLOperationRead, t.Topic) {
		return nil, "", kerr.TopicAuthorizationFailed
	}
	if budget <= 0 {
		return nil, "", errKeyOutOfTime
	}
	q, err := parseQuery(search, time.Now())
	if err != nil {
		return nil, "", err
	}
	hasKey := q.filter(ctx, &c.records.decoder)
	work := &scan{recordReader: c.records, topic: t, limit: keyRows + 1, time: budget, match: func(r *kgo.Record) bool {
		return !r.Timestamp.Before(q.since) && hasKey(r) // later offsets can have earlier timestamps
	}}
	if _, err := work.place(ctx, &q); err != nil {
		return nil, "", err
	}
	rows, more, err := work.run(ctx)
	if err == nil {
		err = work.unreadable()
	}
	if more && len(rows) > keyRows {
		why = "It has more matches than this page shows."
	} else if more {
		why = "The search has stopped before its end."
	}
	if matches := slices.DeleteFunc(rows, func(r row) bool { return r.TooLarge }); len(matches) < len(rows) {
		rows, why = matches, why+" It skips batches that are too large."
	}
	return rows, strings.TrimSpace(strings.Join(append(q.hints(), why), " ")), err
}

// add merges the result of a topic, and keeps the oldest rows.
func (p *keyPage) add(topic string, rows []row, why string, err error, search url.Values) {
	if client.IsDenied(err) {
		p.Denied = append(p.Denied, topic)
		return
	}
	if err != nil {
		why = sentence(problemOf(err))
	}
	if why != "" {
		p.Gaps = append(p.Gaps, keyGap{topic, why, "/topics/" + topic + "?" + search.Encode()})
	}
	for _, r := range rows {
		p.Rows = append(p.Rows, keyRow{r, topic})
	}
	slices.SortStableFunc(p.Rows, func(a, b keyRow) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Topic, b.Topic)) })
	p.Rows = p.Rows[:min(len(p.Rows), keyRows)]
	p.Searched, p.Found = p.Searched+flag(!errors.Is(err, errKeyOutOfTime)), p.Found+len(rows)
}
