package partition

// addedCopy is the state of a replica that a reassignment adds, until it is in the ISR. Its joining can
// end the reassignment. The replicas that are then deleted may be the only ones that have the records on
// disk and know after a crash that they are committed, which a repair needs as proof (repair_rules.go).
// So the added replica saves both when it has caught up, before the Fetch that lets it join. It does
// that only once, or the move of a busy partition would never end.
//
// Differs from Kafka: a replica that a reassignment adds syncs its log and checkpoints its high
// watermark before it joins the ISR. Kafka does neither.
type addedCopy struct {
	isAdded     bool
	hasCaughtUp bool
	isUnsaved   bool // the next Fetch must wait
}

// noteAdded is called with a follower's metadata, before its leader epoch is applied.
func (p *Partition) noteAdded(m *Metadata) {
	if !m.IsAdded || p.followsInSync {
		p.added = addedCopy{}
		return
	}
	p.added.isAdded = true
	// A log that was just loaded may have caught up before, so that its first Fetch lets it join.
	if p.leaderEpoch < 0 && p.log.Start() < p.log.End() {
		p.added.isUnsaved = true
	}
}

// noteCopied is called after the records of a response were appended. A high watermark above the
// requested offset shows that the leader has not waited for this replica, so neither will producers.
func (p *Partition) noteCopied(f *Fetched) {
	if p.added.isAdded && !p.added.hasCaughtUp && f.Offset < f.HighWatermark && f.HighWatermark <= p.log.End() {
		p.added.hasCaughtUp, p.added.isUnsaved = true, true
	}
}

// CopySaved must be called when Effects.SaveCopy has been carried out.
func (p *Partition) CopySaved() { p.added.isUnsaved = false }
