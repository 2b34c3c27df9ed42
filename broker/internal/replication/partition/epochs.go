package partition

// EpochStart is the offset of the first batch of a leader epoch.
type EpochStart struct {
	Epoch int32
	Start int64
}

// epochCache contains the start offset of each leader epoch in the log. Both fields strictly
// increase (invariant B5). Kafka stores them in leader-epoch-checkpoint. Here they are rebuilt from
// the newest snapshot and the batch headers after it. So a restart may forget an epoch in which the
// leader wrote nothing. That is safe, because no follower can have a batch of that epoch.
type epochCache struct {
	entries []EpochStart
}

// assign records that the first batch of epoch is at offset start. It removes entries that
// contradict this, which have the same or a higher epoch or start.
func (c *epochCache) assign(epoch int32, start int64) {
	if epoch < 0 || start < 0 {
		return
	}
	// A former leader that lost its end has an empty epoch there, after which an earlier one continues.
	c.truncateFromEnd(start)
	n := len(c.entries)
	if n > 0 && c.entries[n-1].Epoch == epoch {
		return
	}
	for n > 0 && c.entries[n-1].Epoch >= epoch {
		n--
	}
	c.entries = append(c.entries[:n], EpochStart{epoch, start})
}

// latest returns the newest epoch, or -1.
func (c *epochCache) latest() int32 {
	if n := len(c.entries); n > 0 {
		return c.entries[n-1].Epoch
	}
	return -1
}

// endOffsetFor returns the largest epoch that is not above epoch, and its end offset. end is the
// log end offset. Both fields of the result are -1 if the epoch is unknown.
func (c *epochCache) endOffsetFor(epoch int32, end int64) EpochEnd {
	// Kafka treats other negative epochs as older than all known epochs.
	if epoch == -1 || len(c.entries) == 0 {
		return undefinedEnd
	}
	if epoch == c.latest() {
		return EpochEnd{Epoch: epoch, End: end}
	}
	higher := 0
	for higher < len(c.entries) && c.entries[higher].Epoch <= epoch {
		higher++
	}
	switch higher {
	case len(c.entries): // newer than all known epochs
		return undefinedEnd
	// Older than all known epochs. The follower's data ends before the first entry.
	case 0:
		return EpochEnd{Epoch: epoch, End: c.entries[0].Start}
	}
	return EpochEnd{Epoch: c.entries[higher-1].Epoch, End: c.entries[higher].Start}
}

// epochOf returns the epoch of the batch that contains offset, or -1.
func (c *epochCache) epochOf(offset int64) int32 { return EpochAt(c.entries, offset) }

// EpochAt returns the epoch of the batch that contains offset, or -1. epochs are in rising order.
func EpochAt(epochs []EpochStart, offset int64) int32 {
	e := int32(-1)
	for _, x := range epochs {
		if x.Start > offset {
			break
		}
		e = x.Epoch
	}
	return e
}

// truncateFromEnd removes the epochs that start at or above end.
func (c *epochCache) truncateFromEnd(end int64) {
	n := len(c.entries)
	for n > 0 && c.entries[n-1].Start >= end {
		n--
	}
	c.entries = c.entries[:n]
}

// truncateFromStart removes the epochs that end at or below start. The epoch that contains start
// then begins there.
func (c *epochCache) truncateFromStart(start int64) {
	n := 0
	for n < len(c.entries) && c.entries[n].Start <= start {
		n++
	}
	if n == 0 {
		return
	}
	c.entries[n-1].Start = start
	c.entries = append(c.entries[:0], c.entries[n-1:]...)
}

var undefinedEnd = EpochEnd{Epoch: -1, End: -1}
