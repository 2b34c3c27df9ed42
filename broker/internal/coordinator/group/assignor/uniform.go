package assignor

import "bytes"

// Uniform distributes all partitions evenly, and moves as few of them as possible. If all members
// subscribe to the same topics, their numbers of partitions differ by at most one. Otherwise it
// balances the subscribers of each topic in turn.
func Uniform(s Spec) []Assignment {
	if len(s.Members) == 0 {
		return nil
	}
	if s.isHomogeneous() {
		return uniformHomogeneous(s)
	}
	return uniformHeterogeneous(s)
}

// homogeneous is the state of the computation if all members have the same subscription.
type homogeneous struct {
	spec   Spec
	topics []topic
	taken  []bool // by partition number: whether a member keeps it
	quota  int    // minimum number of partitions of each member
	extra  int    // number of members that get one more

	out      []Assignment
	unfilled []unfilledMember
}

// unfilledMember is a member that must get more partitions.
type unfilledMember struct {
	member, missing int
	kept            []int // numbers of the partitions that it keeps
	whole           bool
}

func uniformHomogeneous(s Spec) []Assignment {
	h := &homogeneous{spec: s, out: make([]Assignment, len(s.Members))}
	var total int
	h.topics, total = s.numberPartitions(s.Members[0].Topics)
	if total == 0 {
		return h.out
	}
	h.taken = make([]bool, total)
	h.quota, h.extra = total/len(s.Members), total%len(s.Members)
	for i := range s.Members {
		h.keepTarget(i)
	}
	h.fillQuotas()
	return h.out
}

// keepTarget lets a member keep the subscribed partitions of its target, up to its quota.
func (h *homogeneous) keepTarget(i int) {
	m := &h.spec.Members[i]
	quota := h.quota
	extra := false
	if h.extra > 0 {
		quota++
		extra = true
	}
	kept, whole := h.keepUpTo(m.Target, quota)
	missing := quota - len(kept)
	if missing > 0 && extra && len(h.spec.Members)-i > h.extra {
		// A later member may already have an extra partition. This member only has to take one if
		// the members left are as many as the extra partitions.
		missing--
		extra = false
	}
	if extra {
		h.extra--
	}
	switch {
	case missing > 0:
		h.unfilled = append(h.unfilled, unfilledMember{
			member:  i,
			missing: missing,
			kept:    kept,
			whole:   whole,
		})
	case whole:
		h.out[i] = m.Target
	default:
		h.out[i] = toAssignment(h.topics, kept)
	}
}

// keepUpTo keeps up to quota partitions of the target. It also reports whether the member keeps the
// whole target.
func (h *homogeneous) keepUpTo(target Assignment, quota int) (kept []int, whole bool) {
	kept = make([]int, 0, quota)
	whole = true
	t := 0
	for _, tp := range target {
		for t < len(h.topics) && bytes.Compare(h.topics[t].id[:], tp.Topic[:]) < 0 {
			t++
		}
		if t == len(h.topics) || h.topics[t].id != tp.Topic {
			whole = false
			continue
		}
		for _, p := range tp.Partitions {
			// The target comes from the log. It may contain partitions that do not exist, or that
			// another member has.
			if int(p) >= h.topics[t].partitions || p < 0 || h.taken[h.topics[t].base+int(p)] ||
				len(kept) == quota {
				whole = false
				continue
			}
			h.taken[h.topics[t].base+int(p)] = true
			kept = append(kept, h.topics[t].base+int(p))
		}
	}
	return kept, whole
}

// fillQuotas assigns the partitions that no member keeps.
func (h *homogeneous) fillQuotas() {
	next := 0
	for _, u := range h.unfilled {
		got := 0
		for ; next < len(h.taken) && got < u.missing; next++ {
			if !h.taken[next] {
				u.kept = append(u.kept, next)
				got++
			}
		}
		if got == 0 && u.whole {
			h.out[u.member] = h.spec.Members[u.member].Target
			continue
		}
		h.out[u.member] = toAssignment(h.topics, u.kept)
	}
}
