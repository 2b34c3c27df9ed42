package replica

import (
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// Apply applies a new metadata image. Calls must be sequential and in order. delta is the
// difference between old and img. The first call ignores delta; its image must contain everything
// that was committed before the start, because logs of topics that are missing from it are set
// aside.
func (m *Manager) Apply(old, img *controller.Image, delta *controller.Delta) {
	if img.Active(m.cfg.NodeID) {
		m.hasServed.Store(true)
	}
	m.image.Store(img)
	if !m.started {
		m.started = true
		m.readSettings(img)
		m.checkLogDirs(img)
		m.topics.mu.Lock()
		clear(m.topics.byID)
		m.topics.mu.Unlock()
		m.replicas.forEach(func(r *replica) { r.applyTopic(img.TopicByID(r.id.Topic)) })
		m.fetchers.applyImage(img)
		m.startTimers()
		return
	}
	m.checkLogDirs(img)
	for _, topic := range delta.Deleted {
		m.dropTopic(topic, img.TopicByID(topic.ID))
	}
	if old.RecoveryTerm() != img.RecoveryTerm() {
		m.keepReplaced(delta)
	}
	refetch := configsChanged(delta) && m.reconfigure(img, delta)
	steppedBack := false
	for i := range delta.Topics {
		topicDelta := &delta.Topics[i]
		for _, n := range topicDelta.Partitions {
			m.placePartition(topicDelta.Topic, n)
			steppedBack = m.applyPartition(topicDelta, n) || steppedBack
			m.fetchers.applyPartition(topicDelta.Topic, n)
		}
	}
	if refetch { // after the replicas know their leaders
		m.fetchers.applyImage(img)
	}
	if len(delta.Brokers) > 0 {
		m.fetchers.wakeFetchersOf(delta.Brokers)
		m.repairs.retryAll()
	}
	if steppedBack && m.cfg.OnSteppedBack != nil {
		m.cfg.OnSteppedBack()
	}
}

// checkLogDirs checks the logs in the log directories against the first complete metadata image.
func (m *Manager) checkLogDirs(img *controller.Image) {
	if m.logDirsChecked || img.ClusterID == "" {
		return
	}
	m.logDirsChecked = true
	var found foundLogs
	for _, d := range m.dirs {
		d.sortLogs(img, &found)
	}
	m.moves.resumeMoves(img, found.interrupted)
	m.placeAllPartitions(img)
	m.visitIdleLogs(found.idle)
}

// foundLogs are the logs that were found in the log directories at the start and that still belong
// to a partition of this broker.
type foundLogs struct {
	idle        []partition.ID
	interrupted []interruptedMove
}

func configsChanged(delta *controller.Delta) bool {
	for _, c := range delta.Configs {
		if c.Type == controller.TopicConfig || c.Type == controller.BrokerConfig {
			return true
		}
	}
	return false
}

// reconfigure recompiles changed configurations and applies them to loaded partitions. all means
// that the settings of the broker have changed, and with them perhaps the number of fetchers.
func (m *Manager) reconfigure(img *controller.Image, delta *controller.Delta) (all bool) {
	changed := map[protocol.UUID]bool{}
	for _, resource := range delta.Configs {
		switch resource.Type {
		case controller.BrokerConfig:
			all = true
			defer m.timers.restartShortenedTimers()
		case controller.TopicConfig:
			if t := img.Topic(resource.Name); t != nil {
				changed[t.ID] = true
			}
		}
	}
	cache := &m.topics
	cache.mu.Lock()
	if all {
		clear(cache.byID)
	}
	for id := range changed {
		delete(cache.byID, id)
	}
	cache.mu.Unlock()
	if all {
		m.readSettings(img)
		m.replicas.forEach(func(r *replica) { r.reconfigureOrPostpone(img.TopicByID(r.id.Topic)) })
		return true
	}
	for id := range changed {
		t := img.TopicByID(id)
		for n := range t.Partitions {
			if r := m.replicas.get(partition.ID{Topic: id, Partition: int32(n)}); r != nil {
				r.reconfigureOrPostpone(t)
			}
		}
	}
	return false
}

func (r *replica) reconfigureOrPostpone(t *controller.Topic) {
	r.m.applyOrPostpone(r.id, r.name, func() { r.reconfigure(t) })
}

// reconfigure applies the topic's current configuration.
func (r *replica) reconfigure(t *controller.Topic) {
	m := r.m
	if t == nil {
		return
	}
	e := takeEffects()
	r.mu.Lock()
	if r.p != nil {
		old := r.topic.cfg.FlushMs
		r.topic = m.topic(t)
		r.p.Configure(m.nowMs(), r.topic.cfg, m.settings.Load(), e)
		r.retainAtMs = 0
		if r.flushTimer != nil && r.topic.cfg.FlushMs < old && r.flushTimer.Stop() {
			r.flushTimer = nil
		}
		r.startFlushTimer()
		r.unlockAndFinish(e)
	} else {
		if r.log != nil { // retention continues while the log directory is full
			r.topic = m.topic(t)
			r.retainAtMs = 0
		}
		r.mu.Unlock()
	}
	putEffects(e)
}

// applyPartition applies the metadata of a changed partition. A partition that is not loaded reads
// its metadata when it is loaded. It reports whether a hung directory has lost the leadership.
func (m *Manager) applyPartition(t *controller.TopicDelta, n int32) (steppedBack bool) {
	id := partition.ID{Topic: t.Topic.ID, Partition: n}
	self := m.cfg.NodeID
	was, is := t.Old.Partition(n), t.Topic.Partition(n)
	if r := m.replicas.get(id); r != nil {
		m.applyOrPostpone(id, r.name, func() { r.applyTopic(t.Topic) })
		return was != nil && was.Leader == self && is.Leader != self && r.dir.Load().isHung()
	}
	if was != nil && slices.Contains(was.Replicas, self) && !slices.Contains(is.Replicas, self) {
		name := logName(t.Topic.Name, id)
		m.applyOrPostpone(id, name, func() { m.removeLog(name) })
	}
	return false
}

// applyTopic applies the metadata of the topic t to a loaded partition. t is nil if the topic was
// deleted.
func (r *replica) applyTopic(t *controller.Topic) {
	m := r.m
	meta := t.Partition(r.id.Partition)
	if meta == nil || !slices.Contains(meta.Replicas, m.cfg.NodeID) {
		code := protocol.NotLeaderOrFollower
		if meta == nil {
			code = protocol.UnknownTopicOrPartition
		}
		r.removeWithLog(code)
		return
	}
	e := takeEffects()
	r.mu.Lock()
	if r.p != nil {
		if err := r.applyLeader(meta, e); err != nil {
			r.logError("damaged log could not be truncated", err)
			r.unloadTruncated(e)
		}
		r.unlockAndFinish(e)
	} else {
		r.mu.Unlock()
	}
	putEffects(e)
}

// removeWithLog stops the partition on this broker and deletes its log.
func (r *replica) removeWithLog(code protocol.Code) {
	m := r.m
	e := takeEffects()
	r.mu.Lock()
	if r.p != nil {
		r.p.Stop(code, e)
	}
	r.remove()
	r.mu.Unlock()
	completeWaiters(e)
	putEffects(e)
	m.removeLog(r.name)
}

// dropTopic deletes the logs of a deleted topic. again is the topic if the same batch has created
// it again with its old id, as a reset does, and nil otherwise.
func (m *Manager) dropTopic(t, again *controller.Topic) {
	m.topics.mu.Lock()
	delete(m.topics.byID, t.ID)
	if x := m.topics.meters[t.ID]; x != nil {
		x.AddTo(&m.topics.deleted)
		delete(m.topics.meters, t.ID)
	}
	m.topics.mu.Unlock()
	m.moves.forgetTopic(t)
	m.logNames(t, func(id partition.ID, name string) {
		m.fetchers.unfollow(id)
		m.applyOrPostpone(id, name, func() {
			if p := again.Partition(id.Partition); p != nil && slices.Contains(p.Replicas, m.cfg.NodeID) {
				m.emptyPartition(id)
			} else if r := m.replicas.get(id); r != nil {
				r.removeWithLog(protocol.UnknownTopicOrPartition)
			} else {
				m.removeLog(name)
			}
		})
	})
}

// emptyPartition gives a partition an empty log. Clients go on using the partition meanwhile, so
// its lock is held until the old log is gone. A move of the log ends before that, because each step
// of a move locks the move first and then the partition. No other move can begin meanwhile.
func (m *Manager) emptyPartition(id partition.ID) {
	defer m.moves.lockRequests(id)()
	for {
		r, _, _ := m.createReplica(id)
		if r == nil {
			return // the manager is closed
		}
		m.moves.forgetLog(r.name)
		e := takeEffects()
		r.mu.Lock()
		gone := r.isRemoved
		if !gone {
			if r.p != nil {
				r.p.Stop(protocol.NotLeaderOrFollower, e)
			}
			r.setPartition(nil)
			r.brokenMs = 0
			r.dropHalfMerged()
			m.removeLogFiles(r.name)
		}
		r.mu.Unlock()
		completeWaiters(e)
		putEffects(e)
		if !gone {
			return
		}
	}
}

// removeLog deletes the log from all log directories, unless keepReplaced has marked it.
func (m *Manager) removeLog(name string) {
	m.moves.forgetLog(name)
	if _, keep := m.replaced.LoadAndDelete(name); !keep {
		m.removeLogFiles(name)
		return
	}
	for _, d := range m.dirs {
		if has, _ := d.findLog(name); d.store != nil && (has || len(m.dirs) == 1) {
			d.forgetLog(name)
			if size, err := d.store.Size(name); size > 0 || err != nil {
				d.setAside(name, unknownLog)
			}
		}
	}
}
