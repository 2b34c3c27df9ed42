package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"weir/client/fetch"
)

// countingPause is the time between two reports of a count's progress.
const countingPause = 250 * time.Millisecond

// matchCount is the number of records that the pages of a search list together.
type matchCount struct {
	*sweep
	found       int64
	left, total int64 // offsets
	missed      error // the first reason why records were not searched
}

// countedNews is the progress of a count.
type countedNews struct {
	Text  string
	Share float64 // that is done, from 0 to 1
	Ended bool
}

// countMatches counts the matches after a page of a search, and sends its progress as server-sent events.
// It stops when the client disconnects.
func (s *Console) countMatches(k *cluster, w http.ResponseWriter, r *http.Request) error {
	if !s.saving.take(k.caller.User) {
		return errTooManySweeps
	}
	defer s.saving.release(k.caller.User)
	allowed := k.mayRead(r)
	ctx, stop := s.watch(k, w, r, allowed)
	defer stop()
	work, err := k.records.newSweep(ctx, r, false)
	if err == nil {
		err = allowed(ctx)
	}
	if err != nil {
		return err
	}
	c := &matchCount{sweep: work, left: work.left(), total: work.left()}
	if work.query.Next != "" {
		c.found = work.query.Found
	}
	out := beginEvents(w, "counting")
	defer out.end(ctx)
	report := func() bool {
		return ctx.Err() == nil && (time.Since(out.sent) < countingPause || out.send(c.progress()))
	}
	for _, at := range work.cursors {
		if !c.addPartition(ctx, at, report) {
			break
		}
	}
	if ctx.Err() == nil && (c.left == 0 || c.missed != nil) {
		out.send(c.result())
	}
	return nil
}

// addPartition counts the rest of a partition. It returns false as soon as report does, and after an outage, for
// which each further partition would wait again.
func (c *matchCount) addPartition(ctx context.Context, at *cursor, report func() bool) bool {
	c.missed = cmp.Or(c.missed, at.err)
	for rest := at.rest(c.newest); rest.From < rest.To; {
		records, next, err := c.read(ctx, at.partition, rest, 0)
		if fetch.IsRetriable(err) {
			c.missed = err
			return false
		}
		if _, canContinue := errors.AsType[*unreadableRecord](err); err != nil && !canContinue {
			next = rest.To
		}
		c.missed = cmp.Or(c.missed, err)
		for _, r := range records {
			matches, err := c.matches(r.Record)
			if matches {
				c.found++
			}
			if err != nil && c.missed == nil {
				c.missed = &unreadableRecord{r.Partition, r.Offset, r.State, err}
			}
		}
		c.left -= next - rest.From
		if rest.From = next; !report() {
			return false
		}
	}
	return true
}

func (c *matchCount) progress() countedNews {
	found := plural(max(c.found, c.query.Found), "record")
	return countedNews{Text: fmt.Sprintf("Found at least %s. At most %s are left.", found, count(c.left)),
		Share: 1 - float64(c.left)/float64(c.total)}
}

func (c *matchCount) result() countedNews {
	bound, notes := "", []string{""}
	if c.missed != nil {
		bound, notes = "at least ", append(notes, "Some records cannot be searched.", sentence(c.missed.Error()))
	} else if c.query.Partial {
		bound, notes = "at least ", append(notes, "Some records cannot be searched.")
	}
	if hint := c.query.asStoredHint(); hint != "" {
		notes = append(notes, hint)
	}
	if omitted := c.query.conditions.Omissions(); omitted != "" {
		notes = append(notes, "While counting: "+omitted)
	}
	return countedNews{"Found " + bound + plural(c.found, "record") + "." + strings.Join(notes, " "), 1, true}
}
