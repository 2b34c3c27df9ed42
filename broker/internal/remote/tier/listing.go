package tier

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/replica"
	"weir/config"
	"weir/controller"
	"weir/protocol"
)

// listing is a list of a partition's objects in progress.
type listing struct {
	epoch   int32 // the leader epoch for which the leader lists the objects, or -1
	done    chan struct{}
	err     error
	retryAt time.Time // when the next attempt may begin after an error
	todo    chores    // for the leader
}

// await returns the view as soon as the objects are listed. It lists them if no other goroutine
// does.
func (p *part) await(ctx context.Context) (*view, error) {
	for {
		if v := p.view.Load(); v.listed || v.mayBeEmpty {
			return v, nil
		}
		l := p.startListing(nil)
		select {
		case <-l.done:
			if l.err != nil {
				return nil, l.err
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// leaderRelistAfter is how often a leader lists the objects again. An upload of the leader before
// it can arrive after the first list. Without another list, that object would stay for ever.
const leaderRelistAfter = 6 * time.Hour

// list lists the objects for the leader, if it has not done so since it became the leader, or not
// for a long time. The caller holds p.working.
func (p *part) list(ctx context.Context, c *replica.Copyable) error {
	now := p.s.cfg.Now()
	isKnown := p.listedFor == c.LeaderEpoch
	if isKnown && now.Before(p.relistAt) {
		return nil
	}
	p.relistAt = now.Add(leaderRelistAfter)
	for {
		l := p.startListing(c)
		select {
		case <-l.done:
		case <-ctx.Done():
			return ctx.Err()
		}
		switch {
		case l.err != nil && isKnown: // the last list is good enough for uploads
			return nil
		case l.err != nil:
			return l.err
		case l.epoch == c.LeaderEpoch:
			p.chores = l.todo
			p.failed = garbage{}
			p.listedFor = c.LeaderEpoch
			if _, _, isMissing := p.view.Load().firstGap(c.Start); isMissing {
				// Somebody may restore the objects.
				p.relistAt = now.Add(followEvery(p.s.cfg.Settings))
			}
			return nil
		}
		// it had begun before this broker became the leader
	}
}

// startListing starts to list the objects, unless a list is in progress or has just failed. c is
// nil if the caller does not have it.
func (p *part) startListing(c *replica.Copyable) *listing {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.listing; l != nil {
		select {
		case <-l.done:
			if l.err != nil && c == nil && time.Now().Before(l.retryAt) {
				return l
			}
		default:
			return l
		}
	}
	l := &listing{epoch: -1, done: make(chan struct{})}
	if c != nil {
		l.epoch = c.LeaderEpoch
	}
	p.listing = l
	changes := p.changes // from before the log is read
	started := p.s.spawn(func() {
		defer close(l.done)
		if c == nil {
			found, code := p.s.replicas.Copyable(p.id)
			if code != protocol.None {
				l.err = code
				return
			}
			if c = &found; c.IsLeader {
				l.epoch = c.LeaderEpoch
			}
		}
		l.todo, l.err = p.readList(p.s.ctx, c, changes)
		l.retryAt = time.Now().Add(p.s.cfg.Settings.Duration("remote.log.manager.task.retry.backoff.ms"))
	})
	if !started {
		l.err = context.Canceled
		close(l.done)
	}
	return l
}

// relistAfter returns for how long a list is used although an object is missing in it. The leader
// uploads new objects and deletes old ones, which the other replicas notice late.
func relistAfter(s *config.Static) time.Duration { return min(5*time.Second, taskInterval(s)) }

// Relist implements remotelog.Relister.
func (p *part) Relist(ctx context.Context) error {
	_, err := p.relist(ctx)
	return err
}

// relist lists the objects again, unless that has just happened. It reports whether there is a new
// list. The error is that of ctx if ctx ends first.
func (p *part) relist(ctx context.Context) (isNew bool, err error) {
	p.mu.Lock()
	due := p.s.cfg.Now().Sub(p.listedAt) > relistAfter(p.s.cfg.Settings)
	p.mu.Unlock()
	if !due {
		return false, nil
	}
	l := p.startListing(nil)
	select {
	case <-l.done:
		return l.err == nil, nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// readList lists the objects, and decides which of them belong to the log of this broker. The
// result is what the leader has to clean up.
func (p *part) readList(ctx context.Context, c *replica.Copyable, changes int) (todo chores, err error) {
	found, err := p.listAll(ctx, c)
	if err != nil {
		return todo, err
	}
	needsFence := found.lacksFence(p.s.image.Load())
	cut := p.validCut(found, c, needsFence)
	needsCut := cut != found.cut
	var lost []object.Object
	found.objects = slices.DeleteFunc(found.objects, func(o object.Object) bool {
		if !p.isOfThisLog(o) {
			lost = append(lost, o)
		}
		return !p.isOfThisLog(o)
	})
	newest, ok, err := p.findNewest(ctx, found, c, cut)
	if err != nil {
		return todo, err
	}
	if !ok {
		newest, ok = object.Last(lost)
	}
	foreign := found.objects
	found.objects = append(lost, found.objects...)
	next := view{listed: true, highest: -1}
	var kept, spare []object.Object
	if ok {
		x, err := p.s.readIndex(ctx, p, newest)
		if err != nil {
			return todo, err
		}
		kept, spare, foreign = object.Select(found.objects, x.Epochs, newest.End)
		if len(kept) == 0 {
			return todo, fmt.Errorf("object %s is corrupt: its leader epochs do not match its name", p.key(newest))
		}
		// If an object is missing whose records are in the log, the leader uploads the records
		// again. Until then, retention must keep them.
		kept = object.UpToGap(kept, c.Start)
		next.objects = kept
		next.highest = object.EndBefore(kept, len(kept)) - 1
		next.epochs = joinEpochs(nil, x.Epochs, next.highest+1)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listedAt = p.s.cfg.Now()
	p.cut = max(p.cut, cut, found.lostCut)
	if c.Start > p.known.end { // the records before the log were deleted
		p.known = nothing
	}
	// If all objects are deleted, an empty log must not begin before p.cut.
	listed := p.bound(next)
	if p.changes == changes { // otherwise the view is newer than the list
		p.view.Store(listed)
		p.remember()
	}
	// A deletion was interrupted, or two leaders have uploaded the same records.
	spare = append(append(spare, found.deleted...), kept[:len(kept)-len(listed.objects)]...)
	todo = p.findChores(found, spare, foreign, needsFence)
	todo.needsCut = needsCut
	todo.listedStart = listed.start
	return todo, nil
}

// validCut returns the offset below which this history has deleted the records.
func (p *part) validCut(found *contents, c *replica.Copyable, needsFence bool) int64 {
	cut := found.cut
	if needsFence {
		// A copy still expects the records that its original has deleted since the backup.
		inherited := found.originalCut
		p.mu.Lock()
		if p.known.start >= 0 && c.Start <= p.known.end {
			inherited = min(inherited, p.known.start)
		}
		p.mu.Unlock()
		cut = max(cut, inherited)
	}
	if needsFence || p.isBeyondLog(cut, c) {
		return min(cut, c.Start)
	}
	return cut
}

// findChores returns what the leader has to clean up. No reader needs the spare objects.
func (p *part) findChores(found *contents, spare, foreign []object.Object, needsFence bool) chores {
	todo := chores{
		savedCut:   found.cut,
		needsFence: needsFence,
		next:       found.next,
		abandoned:  found.abandoned,
		spare:      p.appendGarbage(nil, spare),
	}
	for _, name := range found.cuts {
		key := p.s.partitionPrefix(p.id) + name
		if name == object.CutName(found.cut) {
			todo.cuts = []string{key}
		} else {
			todo.spare = append(todo.spare, garbage{key: key})
		}
	}
	for _, o := range foreign {
		switch {
		case !p.mayDelete(o):
		case needsFence || found.predatesFence(o):
			todo.abandoned++
		default:
			todo.foreign = append(todo.foreign, o)
		}
	}
	return todo
}

// findNewest returns the newest object that belongs to the log. If the index of the object is
// damaged or missing, but the log still has the records, findNewest removes the object from the
// list. The leader then uploads the records again. An object whose records are deleted is not
// needed either.
func (p *part) findNewest(
	ctx context.Context, found *contents, c *replica.Copyable, cut int64,
) (newest object.Object, ok bool, err error) {
	log := object.Log{Start: c.Start, End: c.End, Epochs: c.Epochs}
	p.mu.Lock()
	cut = max(p.cut, cut)
	p.mu.Unlock()
	for {
		newest, ok = object.Newest(found.objects, log)
		if !ok {
			return newest, false, nil
		}
		_, err = p.s.readIndex(ctx, p, newest)
		isLost := errors.Is(err, protocol.ErrMalformed) || errors.Is(err, ErrNotFound)
		switch {
		case isLost && newest.End <= cut:
			found.deleted = append(found.deleted, newest)
		case !isLost || newest.Start < c.Start:
			return newest, true, err
		}
		found.objects = slices.DeleteFunc(found.objects, func(o object.Object) bool { return o == newest })
	}
}

// listAll lists the objects of the partition and of its origins, without those that are fenced off. c may be nil.
func (p *part) listAll(ctx context.Context, c *replica.Copyable) (*contents, error) {
	if err := p.s.verifyHistory(ctx); err != nil {
		return nil, err
	}
	all, err := p.s.listObjects(ctx, p.s.partitionPrefix(p.id))
	if err != nil {
		return nil, err
	}
	img := p.s.image.Load()
	if losses := img.Losses(controller.PartitionID(p.id)); len(losses) > 0 {
		all.lossEpoch = losses[len(losses)-1].Epoch
	}
	var fences []fence
	end := int64(math.MaxInt64)
	for i, from := range p.origins {
		found, err := p.s.listObjects(ctx, from.prefix)
		if err != nil {
			return nil, err
		}
		if end = min(end, from.end); from.isOriginal {
			from.end = end
			all.originalCut = max(all.originalCut, min(found.cut, end))
			fences = append(fences, slices.DeleteFunc(found.fences, func(f fence) bool { return !f.isIn(img) })...)
		} else {
			// The other cluster may live, and may have deleted records that this cluster never had.
			all.lostCut = max(all.lostCut, min(found.cut, from.end))
		}
		for _, o := range from.withoutLater(found.objects) {
			o.Generation = i + 1
			all.objects = append(all.objects, o)
		}
	}
	all.applyFences(all.fencesFor(img, fences, c))
	return all, nil
}

// isOfThisLog reports whether an object was uploaded from this partition's log, or from the log of which
// it is a copy. A lost cluster had other logs and producer ids.
func (p *part) isOfThisLog(o object.Object) bool { return o.Generation <= countOriginals(p.origins) }

// withoutLater removes the objects that the other cluster has uploaded after the restore.
func (o *origin) withoutLater(objects []object.Object) []object.Object {
	return slices.DeleteFunc(objects, func(x object.Object) bool { return x.End > o.end })
}

// mayDelete reports whether this cluster may delete an object.
func (p *part) mayDelete(o object.Object) bool {
	return o.Generation <= len(p.s.takenOver(p.origins))
}

// appendGarbage appends the objects that this cluster may delete.
func (p *part) appendGarbage(all []garbage, objects []object.Object) []garbage {
	for _, o := range objects {
		if p.mayDelete(o) {
			all = append(all, garbage{p.key(o), o.Size})
		}
	}
	return all
}
