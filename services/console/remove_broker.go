package console

import (
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"weir/client/rebalance"
	"weir/internal/report/balance"
)

// removalPage shows what the removal of a broker takes, and then its progress.
type removalPage struct {
	form
	ID        int32
	IsLeaving bool
	Replicas  int
	Size      int64 // bytes to copy
	Rate      int64 // bytes per second; 0 if unknown
	TimeLeft  time.Duration
	Stuck     []rebalance.Stuck
	Warnings  []string
	Hidden    int           // further stuck partitions
	Partial   bool          // the user may not see all topics
	Confirm   *confirmation // of the next step, or nil
}

// drainMeters derives the rate of each drain from the reloads of its page.
type drainMeters struct {
	mu       sync.Mutex
	byBroker map[int32]rebalance.Meter
}

func (d *drainMeters) measure(broker int32, isLeaving bool, now time.Time, p *rebalance.Progress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !isLeaving {
		delete(d.byBroker, broker)
		return
	}
	if d.byBroker == nil {
		d.byBroker = map[int32]rebalance.Meter{}
	}
	meter := d.byBroker[broker]
	meter.Measure(now, p)
	d.byBroker[broker] = meter
}

func readRemoval(k *cluster, r *http.Request) (*removalPage, error) {
	id, err := strconv.ParseInt(r.PathValue("broker"), 10, 32)
	if err != nil {
		return nil, notFound("Page not found.")
	}
	layout, err := rebalance.Read(r.Context(), k.Client)
	if err == nil {
		err = layout.Denied
	}
	if err != nil {
		return nil, err
	}
	p := &removalPage{ID: int32(id), IsLeaving: layout.IsLeaving(int32(id)), Partial: layout.State.CompleteView(r.Context())}
	progress, _, err := layout.DrainProgress(p.ID)
	if err != nil {
		return nil, invalid("Broker %d cannot be removed: %s.", id, safeText(err.Error()))
	}
	k.drains.measure(p.ID, p.IsLeaving, time.Now(), &progress)
	p.Replicas, p.Size, p.Rate, p.TimeLeft = progress.Left, progress.BytesLeft, progress.Rate, progress.TimeLeft()
	p.Stuck, p.Hidden = firstRows(progress.Stuck)
	if plan, err := layout.PlanRemoval(p.ID); err == nil {
		p.Warnings = layout.SpaceWarnings(plan)
	}
	return p, nil
}

func showRemoval(k *cluster, r *http.Request, f form) (*page, error) {
	p, err := readRemoval(k, r)
	if err != nil {
		return nil, err
	}
	p.form = f
	if p.IsLeaving && p.Replicas == 0 {
		p.Confirm = &confirmation{Fields: url.Values{"action": {"unregister"}}, Button: "Unregister the broker", Danger: true}
	} else if !p.IsLeaving && len(p.Stuck) == 0 {
		p.Confirm = &confirmation{Fields: url.Values{"action": {"drain"}}, Button: "Drain the broker", Cancel: "/brokers"}
	}
	return &page{Template: "remove", Title: "Remove broker " + r.PathValue("broker"), Section: "brokers", Data: p}, nil
}

// changeRemoval starts, cancels or completes the removal of a broker.
func changeRemoval(k *cluster, r *http.Request) (string, error) {
	p, err := readRemoval(k, r)
	if err != nil {
		return "", err
	}
	switch ids := []int32{p.ID}; r.PostFormValue("action") {
	case "cancel":
		return "/brokers?done=" + doneUnless(!p.IsLeaving, "kept"),
			rebalance.Send(r.Context(), k.Client, balance.Command{Keep: ids})
	case "unregister":
		err := (&rebalance.Watcher{Client: k.Client}).Unregister(r.Context(), p.ID)
		if err == nil && rebalance.MayVote(r.Context(), k.Client, p.ID) {
			return "/brokers?done=voter", nil
		}
		return "/brokers?done=drained", err
	case "drain":
		if len(p.Stuck) > 0 {
			return "", invalid("Some replicas cannot move, so nothing was changed.")
		}
		return "/brokers/" + strconv.Itoa(int(p.ID)) + "/remove",
			rebalance.Send(r.Context(), k.Client, balance.Command{Remove: ids})
	}
	return "", invalid("Choose what to do with the broker.")
}
