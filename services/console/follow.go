package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"weir/internal/sys/steady"
)

const (
	followingPages = 20 // of one user
	followingPause = time.Second
	followingRows  = 200    // that a page gets at once
	followingMost  = 20_000 // new records of a partition that a search looks at
)

// followRecords sends the new records that a search finds, as server-sent events with the rows of a
// page. A page that cannot keep up leaves records out and says so.
func (s *Console) followRecords(k *cluster, w http.ResponseWriter, r *http.Request) error {
	if !s.followed.take(k.caller.User) {
		return &failure{http.StatusServiceUnavailable, "Too many pages are following new records. Try again later."}
	}
	defer s.followed.release(k.caller.User)
	allowed := k.mayRead(r)
	ctx, stop := s.watch(k, w, r, allowed)
	defer stop()
	work, err := k.records.searchFor(ctx, r)
	if err == nil {
		err = allowed(ctx)
	}
	if err != nil {
		return err
	}
	work.encode = nil
	work.time = s.searchTime
	work.limit = followingRows
	out := beginEvents(w, "following")
	ctx, revoke := context.WithCancelCause(ctx)
	defer revoke(nil)
	defer out.end(ctx)
	for out.keepAlive() {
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
		if ctx.Err() != nil || news != (followedNews{}) && !out.send(news) {
			break
		}
		// The processor belongs to the clients of the broker.
		if steady.Sleep(ctx, max(followingPause, rest*time.Since(begun))) != nil {
			break
		}
	}
	return nil
}

// followedNews is what a page with new records gets at once.
type followedNews struct {
	Rows   string // of the table, the newest last
	Status string // what is not as it should be
}

// nextNews returns the records since the last call.
func (s *scan) nextNews(ctx context.Context) (news followedNews) {
	missed, err := s.catchUp(ctx)
	if err != nil {
		news.Status = "The cluster did not respond: " + safeText(cause(err).Error())
		return news
	}
	if missed > 0 {
		news.Status = "The topic grows faster than this page can show it. " + plural(missed, "record") + " skipped."
	}
	s.bytes = 0
	p := &recordsPage{topicFrame: frame(s.topic, "records"), Query: query{columns: s.columns}}
	p.Rows, _, err = s.run(ctx)
	if err = errors.Join(err, s.unreadable()); err != nil {
		news.Status = "Some records cannot be read: " + safeText(cause(err).Error())
	}
	if news.Status == "" {
		news.Status = safeText(cmp.Or(strings.Join(s.hints(), " "), p.Guess()))
	}
	if len(p.Rows) > 0 {
		var rows strings.Builder
		// It cannot fail: the page itself has used the template.
		_ = templates()["records"].ExecuteTemplate(&rows, "rows", p)
		news.Rows = rows.String()
	}
	return news
}

// catchUp lets the search go on to the new ends of the partitions. It returns how many records it
// skips.
func (s *scan) catchUp(ctx context.Context) (missed int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	topic, err := s.recordReader.topic(ctx, s.topic.Topic) // leaders change
	if err != nil {
		return 0, err
	}
	s.topic = topic
	bounds := s.bounds(ctx, topic, time.Time{})
	most := int64(followingMost)
	if s.match == nil {
		most = int64(max(20, s.limit/len(s.cursors)))
	}
	for _, c := range s.cursors {
		b := bounds[c.partition]
		if c.err = nil; b.Err != nil {
			c.err = fmt.Errorf("partition %d: %w", c.partition, b.Err)
			continue
		}
		if c.unplaced {
			c.next, c.unplaced = b.End, false
		}
		c.end = max(c.end, b.End)
		if skipped := c.end - most - c.next; skipped > 0 {
			c.next += skipped
			missed += skipped + int64(len(c.rows))
			c.rows = nil
		}
		c.begun = c.next
		c.chunk = most
	}
	return missed, nil
}
