package partition

// EachFollowerLag calls fn for each follower of a leader, with the number of offsets that it lacks
// and the time since it had all records. offsets is -1 if the follower has not fetched yet.
func (p *Partition) EachFollowerLag(nowMs int64, fn func(id int32, offsets, ms int64)) {
	for i := range p.followers {
		switch f, end := &p.followers[i], p.log.End(); {
		case f.end == unknownOffset:
			fn(f.id, -1, 0)
		case f.end >= end:
			fn(f.id, 0, 0)
		default:
			f.countIdleFetches()
			fn(f.id, end-f.end, max(0, nowMs-f.caughtUpMs))
		}
	}
}
