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
	followingChunk = 20_000  // offsets of a partition that a search reads at once
	maxPosition    = 4 << 20 // bytes of a livePosition's text
)

// followRecords sends the new records that a search finds, as server-sent events with the rows of a page. It
// continues at the position in the request's body, or without one, at the end of the topic. After the position and
// a space, the body lists the page's uncommitted rows.
func (s *Console) followRecords(k *cluster, w http.ResponseWriter, r *http.Request) error {
	if !s.followed.take(k.caller.User) {
		return &failure{http.StatusServiceUnavailable, "Too many pages are following new records. Try again later."}
	}
	defer s.followed.release(k.caller.User)
	body, err := httpmemory.ReadBody(w, r, maxPosition, 2)
	if err != nil {
		return err
	}
	allowed := k.mayRead(r)
	ctx, stop := s.watch(k, w, r, allowed)
	defer stop()
	work, err := k.records.newFollower(ctx, r, string(body))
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
		isNew := news.Position != "" || news.Rows != "" || news.Gaps != nil || news.Marks != nil || news.Status != status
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
	IsRecreated bool              // the earlier rows belong to a deleted topic
	Marks       map[string]string // by row: what replaces the mark "uncommitted" of earlier rows
	Gaps        []string          // before Rows
	Rows        string            // of the table, the newest last
	Position    string            // after Rows; "" if it has not moved
	Status      string            // what is not as it should be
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

	marks liveMarks

	hasUndecoded bool // was reported as a gap
	wasFull      bool // the last round has found as many rows as the page keeps
}

func (c *recordReader) newFollower(ctx context.Context, r *http.Request, body string) (f *follower, err error) {
	position, uncommitted, _ := strings.Cut(body, " ")
	f = &follower{recordReader: c, name: r.PathValue("topic"), sent: position, marks: parseLiveMarks(uncommitted)}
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
		f.marks.forget(func(rowID) bool { return true })
		news.Gaps = []string{"The topic was deleted and created again. The last records of the old one may be missing."}
	}
	var gaps liveGaps
	behind, problems := f.locate(limited, t, &gaps)
	news.Marks = f.marks.update(ctx, &scan{recordReader: f.recordReader, topic: t, time: f.time})
	for i, first := range f.findKept(ctx, t, behind) {
		c := behind[i]
		gaps.skipped.add(c.partition, c.next, first)
		c.next = max(c.next, first)
		f.at.places[c.partition].next = c.next
	}
	news.Gaps = append(news.Gaps, gaps.sentences()...)
	p, unread := f.read(ctx, t, behind)
	f.marks.add(p.Rows)
	if why := f.query.undecoded.why(); why != "" && !f.hasUndecoded {
		f.hasUndecoded = true
		news.Gaps = append(news.Gaps, "From here on, records that cannot be decoded are not searched. "+why)
	}
	news.Status = safeText(cmp.Or(strings.Join(f.query.hints(), " "), p.Guess()))
	if f.match != nil && p.Left > 0 && unread == nil {
		news.Status = strings.TrimSpace("The search is behind by up to " + plural(p.Left, "record") + ". " + news.Status)
	}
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

// findKept returns, for each cursor, the offset before which the page would drop the new rows anyway, because it keeps
// only the newest. It returns nil if it knows of no such rows.
func (f *follower) findKept(ctx context.Context, t kadm.TopicDetail, behind []*cursor) (first []int64) {
	if f.match != nil {
		return f.findKeptMatches(ctx, t, behind)
	}
	keptWith := func(most int64) (n int64) {
		for _, c := range behind {
			n += min(c.end-c.next, most)
		}
		return n
	}
	most := int64(followingRows) // the partitions with the most records lose them first
	for most > 1 && keptWith(most) > followingRows {
		most--
	}
	for _, c := range behind {
		first = append(first, c.end-most)
	}
	return first
}

// findKeptMatches is findKept for a search, whose offsets say nothing about its rows. If matches seem to arrive faster
// than rounds can send them, it searches back from the end for a page of them.
func (f *follower) findKeptMatches(ctx context.Context, t kadm.TopicDetail, behind []*cursor) (first []int64) {
	if !f.wasFull {
		return nil
	}
	var back []*cursor
	for _, c := range behind {
		back = append(back, &cursor{partition: c.partition, start: c.next, end: c.end, next: c.end})
	}
	work := f.newScan(t, back)
	work.newest = true
	if rows, _, _ := work.run(ctx); len(rows) < followingRows || work.unreadable() != nil {
		return nil
	}
	for _, c := range back {
		first = append(first, c.resume(true))
	}
	return first
}

// newScan returns the search of one round.
func (f *follower) newScan(t kadm.TopicDetail, cursors []*cursor) *scan {
	for _, c := range cursors {
		c.begun, c.chunk = c.next, followingChunk
	}
	return &scan{recordReader: f.recordReader, topic: t, limit: followingRows, time: f.time, match: f.match,
		columns: f.query.columns, cursors: cursors, keep: min(followingRows, 1+8*followingRows/max(len(cursors), 1))}
}

// read returns a page with the next rows, and a sentence for each partition that has failed.
func (f *follower) read(ctx context.Context, t kadm.TopicDetail, behind []*cursor) (*recordsPage, []string) {
	// A round may not reach all partitions, so a fixed order would starve the last.
	rand.Shuffle(len(behind), func(i, j int) { behind[i], behind[j] = behind[j], behind[i] })
	if f.match == nil {
		behind = behind[:min(len(behind), followingRows)]
	}
	work := f.newScan(t, behind)
	p := &recordsPage{topicFrame: frame(t, "records"), Query: f.query}
	p.Rows, _, _ = work.run(ctx) // fails only when the stream ends
	p.Left, f.wasFull = work.left(), len(p.Rows) == followingRows
	for _, c := range behind {
		f.at.places[c.partition].next = c.resume(false)
	}
	omissions := work.omissions()
	slices.Sort(omissions)
	return p, omissions
}
