package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
	"weir/internal/sys/steady"
)

const (
	followingPages = 20 // of one user
	followingPause = time.Second
	followingRows  = 500     // that a page keeps
	followingMost  = 20_000  // new records of a partition that a search looks at
	maxPosition    = 4 << 20 // bytes of a livePosition's text
)

// followRecords sends the new records that a search finds, as server-sent events with the rows of a page. It
// continues at the position in the request's body, or without one, at the end of the topic.
func (s *Console) followRecords(k *cluster, w http.ResponseWriter, r *http.Request) error {
	if !s.followed.take(k.caller.User) {
		return &failure{http.StatusServiceUnavailable, "Too many pages are following new records. Try again later."}
	}
	defer s.followed.release(k.caller.User)
	position, err := httpmemory.ReadBody(w, r, maxPosition, 2)
	if err != nil {
		return err
	}
	allowed := k.mayRead(r)
	ctx, stop := s.watch(k, w, r, allowed)
	defer stop()
	work, err := k.records.newFollower(ctx, r, string(position))
	if err == nil {
		err = allowed(ctx)
	}
	if err != nil {
		return err
	}
	work.time = s.searchTime
	out := beginEvents(w, "following")
	ctx, revoke := context.WithCancelCause(ctx)
	defer revoke(nil)
	defer out.end(ctx)
	for status := ""; out.keepAlive(); {
		begun := time.Now()
		news := work.nextNews(ctx)
		if news.Status != "" && ctx.Err() == nil { // a lost ACL must not look like an outage
			if denial := allowed(ctx); denial != nil {
				revoke(denial)
			}
		}
		if s.linker != nil {
			news.Rows = s.linker.Replace(news.Rows)
		}
		isNew := news.Position != "" || news.Rows != "" || news.Gaps != nil || news.Status != status
		if ctx.Err() != nil || isNew && !out.send(news) {
			break
		}
		status = news.Status
		// The processor belongs to the clients of the broker. A long round has mostly waited for an absent one.
		if steady.Sleep(ctx, max(followingPause, rest*min(time.Since(begun), searchTime))) != nil {
			break
		}
	}
	return nil
}

// followedNews is what a live page gets in one event. The page shows all of it or nothing, so its rows, gaps and
// position always agree.
type followedNews struct {
	IsRecreated bool     // the earlier rows belong to a deleted topic
	Gaps        []string // before Rows
	Rows        string   // of the table, the newest last
	Position    string   // after Rows; "" if it has not moved
	Status      string   // what is not as it should be
}

// follower finds the new records of a live page. Invariant: each offset that its position passes was searched, or
// is part of a gap that it reports.
type follower struct {
	*recordReader
	name  string
	query query
	match func(*kgo.Record) bool
	time  time.Duration // of one round
	at    livePosition
	sent  string // the position that the page has

	hasUndecoded bool // was reported as a gap
}

func (c *recordReader) newFollower(ctx context.Context, r *http.Request, position string) (f *follower, err error) {
	f = &follower{recordReader: c, name: r.PathValue("topic"), sent: position}
	if f.query, err = parseQuery(r.URL.Query(), time.Now()); err != nil {
		return nil, err
	}
	f.match = f.query.filter(ctx, &c.decoder)
	if position != "" { // the topic need not exist now
		f.at, err = parseLivePosition(position)
		return f, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	t, err := c.topic(ctx, f.name)
	if err != nil {
		return nil, err
	}
	f.at = c.liveEnd(ctx, t, f.query.partition)
	f.sent = f.at.String()
	return f, f.query.checkPartition(t)
}

// nextNews returns what has happened since the last call.
func (f *follower) nextNews(ctx context.Context) (news followedNews) {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	t, err := f.topic(limited, f.name) // leaders and partitions change
	if err == nil {
		err = f.query.checkPartition(t)
	}
	if p := (*failure)(nil); errors.As(err, &p) {
		return followedNews{Status: p.text + " Waiting…"}
	} else if err != nil {
		return followedNews{Status: "The cluster did not respond: " + safeText(cause(err).Error())}
	}
	if id := liveTopicID(t); id != f.at.topicID {
		f.at, news.IsRecreated = livePosition{topicID: id}, true
		news.Gaps = []string{"The topic was deleted and created again. The last records of the old one may be missing."}
	}
	var gaps liveGaps
	behind, problems := f.locate(limited, t, &gaps)
	f.skipBacklog(behind, &gaps)
	news.Gaps = append(news.Gaps, gaps.sentences()...)
	p, unread := f.read(ctx, t, behind)
	if why := f.query.undecoded.why(); why != "" && !f.hasUndecoded {
		f.hasUndecoded = true
		news.Gaps = append(news.Gaps, "From here on, records that cannot be decoded are not searched. "+why)
	}
	news.Status = safeText(cmp.Or(strings.Join(f.query.hints(), " "), p.Guess()))
	if problems = append(problems, unread...); problems != nil {
		news.Status = fmt.Sprintf("Waiting for %s that cannot be read. %s", plural(len(problems), "partition"), problems[0])
	}
	if len(p.Rows) > 0 {
		var rows strings.Builder
		// It cannot fail: the page itself has used the template.
		_ = templates()["records"].ExecuteTemplate(&rows, "rows", p)
		news.Rows = rows.String()
	}
	if position := f.at.String(); position != f.sent {
		news.Position, f.sent = position, position
	}
	return news
}

// skipBacklog moves past the oldest records if there are more than the page keeps, or than a search can catch up
// with. The partitions with the most records lose them first.
func (f *follower) skipBacklog(behind []*cursor, gaps *liveGaps) {
	keptWith := func(most int64) (n int64) {
		for _, c := range behind {
			n += min(c.end-c.next, most)
		}
		return n
	}
	most := int64(followingMost)
	if f.match == nil {
		for most = followingRows; most > 1 && keptWith(most) > followingRows; {
			most--
		}
	}
	for _, c := range behind {
		if first := c.end - most; first > c.next {
			gaps.skipped.add(c.partition, c.next, first)
			c.next, f.at.places[c.partition].next = first, first
		}
		c.begun, c.chunk = c.next, most
	}
}

// read returns a page with the next rows, and a sentence for each partition that has failed.
func (f *follower) read(ctx context.Context, t kadm.TopicDetail, behind []*cursor) (*recordsPage, []string) {
	// A round may not reach all partitions, so a fixed order would starve the last.
	rand.Shuffle(len(behind), func(i, j int) { behind[i], behind[j] = behind[j], behind[i] })
	if f.match == nil {
		behind = behind[:min(len(behind), followingRows)]
	}
	work := &scan{recordReader: f.recordReader, topic: t, limit: followingRows, time: f.time, match: f.match,
		columns: f.query.columns, cursors: behind, keep: min(followingRows, 1+8*followingRows/max(len(behind), 1))}
	p := &recordsPage{topicFrame: frame(t, "records"), Query: f.query}
	p.Rows, _, _ = work.run(ctx) // fails only when the stream ends
	for _, c := range behind {
		f.at.places[c.partition].next = c.resume(false)
	}
	omissions := work.omissions()
	slices.Sort(omissions)
	return p, omissions
}
