package tier

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/controller"
)

// A fence is an empty object that says where a recovery has left a partition's remote log. A log cannot
// tell abandoned objects from its own once its local records are deleted, so the first leader after a
// recovery writes one before it changes anything else.
type fence struct {
	term   int32 // of the metadata with which it was written
	termID uint64
	// Objects that leaders before epoch have uploaded are abandoned if they reach beyond end.
	epoch int32
	end   int64
	// If undoes is not 0, the log is from before the fence with that epoch. The fences and the records from
	// there up to epoch are void.
	undoes int32
}

// A fence sorts before the cuts, so a list that has it lacks the cuts that were deleted before it.
const fenceFormat = "recovery-%d-%x-%d-%d-%d"

func newFence(img *controller.Image, epoch int32, end int64, undoes int32) fence {
	m := img.Mark()
	return fence{m.Term, m.ID, epoch, end, undoes}
}

func (f fence) name() string {
	return fmt.Sprintf(fenceFormat, f.term, f.termID, f.epoch, f.end, f.undoes)
}

func parseFence(name string) (f fence, ok bool) {
	_, err := fmt.Sscanf(name, fenceFormat, &f.term, &f.termID, &f.epoch, &f.end, &f.undoes)
	return f, err == nil
}

func (f fence) excludes(o object.Object) bool {
	return o.Leader < f.epoch && o.End > f.end || f.voids(o.Epoch)
}

func (f fence) voids(epoch int32) bool { return f.undoes != 0 && f.undoes <= epoch && epoch < f.epoch }

// isIn reports whether the fence is provably of img's history. That of another history may exclude the
// very objects that a later recovery has returned to.
func (f fence) isIn(img *controller.Image) bool {
	return slices.ContainsFunc(img.History(), func(t controller.Term) bool { return t.Number == f.term && t.ID == f.termID })
}

// lacksFence reports whether the cluster was recovered or the partition has lost its data, and no leader has fenced it since.
func (c *contents) lacksFence(img *controller.Image) bool {
	if c.lossEpoch > 0 && !slices.ContainsFunc(c.fences, func(f fence) bool { return f.epoch >= c.lossEpoch }) {
		return true
	}
	term := img.RecoveryTerm()
	return term > 0 && !slices.ContainsFunc(c.fences, func(f fence) bool { return f.term >= term })
}

// applyFence removes the objects that a fence excludes.
func (c *contents) applyFence(f fence) {
	c.objects = slices.DeleteFunc(c.objects, func(o object.Object) bool {
		if f.excludes(o) && o.Generation == 0 {
			c.abandoned++
			c.abandonedBytes += o.Size
		}
		return f.excludes(o)
	})
}

// validFences returns the fences that no later one undoes. They are ordered from the newest to the oldest.
func validFences(fences []fence) (valid []fence) {
	for _, f := range fences {
		if len(valid) == 0 || !valid[len(valid)-1].voids(f.epoch) {
			valid = append(valid, f)
		}
	}
	return valid
}

func (c *contents) applyFences(fences []fence) {
	for _, f := range validFences(fences) {
		c.applyFence(f)
	}
}

// fencesFor returns the fences that apply to a log, from the newest to the oldest. own are those that a copy
// inherits from its originals. log may be nil.
func (c *contents) fencesFor(img *controller.Image, own []fence, log *replica.Copyable) []fence {
	var others []fence
	for _, f := range c.fences {
		if f.term >= img.RecoveryTerm() || f.isIn(img) {
			own = append(own, f)
		} else if f.undoes != 0 {
			// The log may be from that history, and then needs the objects that the undone fences exclude.
			f.end = math.MaxInt64
			others = append(others, f)
		}
	}
	newestFirst := func(a, b fence) int { return cmp.Compare(b.epoch, a.epoch) }
	slices.SortFunc(own, newestFirst)
	fences := slices.Concat(own, others)
	slices.SortStableFunc(fences, newestFirst)
	if log == nil || !c.lacksFence(img) {
		return fences
	}
	c.next = c.nextFence(fences, c.otherHistory(img, own, log), log)
	return slices.Insert(fences, 0, c.next)
}

// nextFence returns a fence without an end, which undoes the recoveries that the log predates.
//
// It always undoes the fences after the log's records, because an object of their history can end exactly where the
// log starts. If that leaves a gap before the log or voids its records, it undoes as few more as will avoid that.
// If possible, it also undoes the fence with the epoch other, from otherHistory.
func (c *contents) nextFence(fences []fence, other int32, log *replica.Copyable) fence {
	least := c.undoAfterLog(slices.Concat(fences, c.fences), log)
	candidates := []int32{other, least.undoes}
	for _, f := range fences {
		candidates = append(candidates, f.epoch)
	}
	for _, undoes := range slices.Compact(candidates) {
		next := least
		if next.undoes = undoes; least.undoes != 0 && !next.voids(least.undoes) {
			continue
		}
		tried, left := append([]fence{next}, fences...), contents{objects: slices.Clone(c.objects)}
		left.applyFences(tried)
		newest, _ := object.Newest(left.objects, object.Log{Start: log.Start, End: log.End, Epochs: log.Epochs})
		isVoid := slices.ContainsFunc(validFences(tried), func(f fence) bool {
			return slices.ContainsFunc(log.Epochs, func(e partition.EpochStart) bool { return f.voids(e.Epoch) })
		})
		if max(newest.End, c.cut) >= log.Start && !isVoid {
			return next
		}
	}
	return least
}

// undoAfterLog returns a fence that undoes those after the log's records, if there are any. Records that are newer
// than everything in the bucket do not count and are not voided: leaders accept writes before the fence exists.
func (c *contents) undoAfterLog(fences []fence, log *replica.Copyable) fence {
	unseen := object.NextEpoch(c.objects)
	for _, f := range fences {
		unseen = max(unseen, f.epoch+1)
	}
	next, last := fence{epoch: math.MaxInt32, end: math.MaxInt64}, int32(math.MaxInt32)
	for _, e := range log.Epochs {
		if e.Epoch >= unseen || e.Epoch == log.LeaderEpoch {
			next.epoch = e.Epoch
			break
		}
		last = e.Epoch
	}
	for _, f := range fences {
		if last < f.epoch && f.epoch < next.epoch && !next.voids(f.epoch) {
			next.undoes = f.epoch
		}
	}
	return next
}

// otherHistory returns the epoch of the first fence after the own ones, if neither img nor the log has seen its
// recovery, and otherwise 0. Once the local records are deleted, that history's objects would pass for this log's.
func (c *contents) otherHistory(img *controller.Image, own []fence, log *replica.Copyable) (epoch int32) {
	for _, f := range c.fences {
		isRecent := slices.ContainsFunc(img.History(), func(t controller.Term) bool { return t.Number < f.term }) // img drops old terms
		if isRecent && (len(own) == 0 || f.epoch > own[0].epoch) && (epoch == 0 || f.epoch < epoch) {
			epoch = f.epoch
		}
	}
	if slices.ContainsFunc(log.Epochs, func(e partition.EpochStart) bool { return epoch <= e.Epoch && e.Epoch < log.LeaderEpoch }) {
		return 0
	}
	return epoch
}

// predatesFence reports whether an object was uploaded before a recovery.
func (c *contents) predatesFence(o object.Object) bool {
	return slices.ContainsFunc(c.fences, func(f fence) bool { return o.Leader < f.epoch })
}

// isBeyondLog reports whether a cut was written for records that the leader's log has lost, as after a
// restored snapshot or an unclean election. It would delete the new records at these offsets.
func (p *part) isBeyondLog(cut int64, c *replica.Copyable) bool {
	inherited := c.End
	if n := len(c.Epochs); n > 0 && c.Epochs[n-1].Epoch == c.LeaderEpoch {
		inherited = c.Epochs[n-1].Start
	}
	return c.IsLeader && cut > inherited && c.LeaderEpoch > p.cutIn.Load()
}

// settle replaces the cuts of an abandoned history, and then writes the fence. The caller holds p.working.
func (s *Store) settle(p *part, c *replica.Copyable) error {
	if !p.needsFence && !p.needsCut {
		return nil
	}
	// A deposed leader would take its successor's objects for abandoned ones.
	img, err := s.cfg.Newest(s.ctx)
	if err != nil {
		return err
	}
	if t := img.TopicByID(p.id.Topic); t == nil || t.Partition(p.id.Partition).LeaderEpoch > c.LeaderEpoch {
		return errDeposed
	}
	if p.needsCut {
		p.mu.Lock()
		cut := p.cut
		p.mu.Unlock()
		if err := s.saveCut(p, cut); err != nil {
			return err
		}
		if err := s.deleteSpare(p); err != nil {
			return err
		}
	}
	if p.needsFence {
		epoch := c.LeaderEpoch
		if p.next.undoes != 0 {
			epoch = min(epoch, p.next.epoch)
		}
		if err := s.putBytes(s.partitionPrefix(p.id)+newFence(img, epoch, p.End(), p.next.undoes).name(), nil); err != nil {
			return err
		}
	}
	p.needsFence, p.needsCut = false, false
	return nil
}

var errDeposed = errors.New("the partition has a new leader")

// reportAbandoned logs once that there are abandoned objects below a prefix.
func (s *Store) reportAbandoned(prefix string, objects int) {
	if objects == 0 {
		return
	}
	if _, isLogged := s.abandoned.LoadOrStore(prefix, true); !isLogged {
		s.log.Warn("tiered storage keeps abandoned objects, whose records a recovery has given up; they are not served, "+
			"and are deleted with their topic", "prefix", prefix, "objects", objects)
	}
}
