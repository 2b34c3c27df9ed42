package replica

import (
	"path/filepath"
	"slices"
	"sync"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/sys/workdir"
	"weir/protocol"
)

// moves are the replicas that are moving to another log directory of this broker
// (AlterReplicaLogDirs). A log is copied to <name>-future in the new directory. The copy replaces
// the log when it is complete and the controller knows the new directory. Moves continue after a
// restart.
//
// Lock order: lockRequests, move.mu, replica.mu, moves.mu.
type moves struct {
	m     *Manager
	limit throttle // replica.alter.log.dirs.io.max.bytes.per.second
	stop  chan struct{}

	mu          sync.Mutex
	byLog       map[string]*move // by the name of the log
	currentDirs map[string]*dir  // current directory of logs that the metadata may have elsewhere
	// Requested directory of logs whose partition this broker does not have yet.
	requestedDirs map[string]*dir
	working       map[route]bool                 // routes that have a goroutine
	requests      map[partition.ID]chan struct{} // see lockRequests
}

func (x *moves) init(m *Manager) {
	s := m.cfg.Static
	x.m = m
	x.stop = make(chan struct{})
	x.byLog = map[string]*move{}
	x.currentDirs = map[string]*dir{}
	x.requestedDirs = map[string]*dir{}
	x.working = map[route]bool{}
	x.requests = map[partition.ID]chan struct{}{}
	x.limit.init(s.Int("alter.log.dirs.replication.quota.window.num"),
		s.Int64("alter.log.dirs.replication.quota.window.size.seconds")*1000)
}

func (x *moves) close() {
	// A goroutine that saw the manager open has called busy.Add before this lock is acquired.
	x.mu.Lock()
	defer x.mu.Unlock()
	close(x.stop)
}

// cancelMovesTo cancels the moves to a directory that has failed for good, and tells the controller
// where the replicas still are.
func (x *moves) cancelMovesTo(d *dir) {
	x.mu.Lock()
	all := x.movesTo(d)
	x.mu.Unlock()
	for _, v := range all {
		v.cancel()
	}
}

func (x *moves) find(name string) *move {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.byLog[name]
}

// movesTo returns the moves to a directory. The caller holds x.mu.
func (x *moves) movesTo(d *dir) (all []*move) {
	for _, v := range x.byLog {
		if v.to == d {
			all = append(all, v)
		}
	}
	return all
}

// lockRequests keeps others from starting or canceling a move of a partition. The holder may wait for a
// hung disk, so each partition has its own lock.
func (x *moves) lockRequests(id partition.ID) (unlock func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for held := x.requests[id]; held != nil; held = x.requests[id] {
		x.mu.Unlock()
		<-held
		x.mu.Lock()
	}
	x.requests[id] = make(chan struct{})
	return func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		close(x.requests[id])
		delete(x.requests, id)
	}
}

// dirOfLog returns the directory of a log if it may differ from the metadata's, and otherwise nil.
// If the metadata has no directory yet (unassigned), dirOfLog returns the directory that a client
// has requested.
func (x *moves) dirOfLog(name string, unassigned bool) *dir {
	x.mu.Lock()
	defer x.mu.Unlock()
	if d := x.currentDirs[name]; d != nil || !unassigned {
		return d
	}
	return x.requestedDirs[name]
}

// confirmDir forgets the directory of a log that the metadata now has too.
func (x *moves) confirmDir(name string, d *dir) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.requestedDirs, name)
	if x.byLog[name] == nil && x.currentDirs[name] == d {
		delete(x.currentDirs, name)
	}
}

// forgetTopic forgets the requested directories of a deleted topic's partitions. Logs that exist on
// this broker are forgotten by forgetLog.
func (x *moves) forgetTopic(t *controller.Topic) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.requestedDirs) == 0 {
		return
	}
	for n := range t.Partitions {
		delete(x.requestedDirs, logName(t.Name, partition.ID{Topic: t.ID, Partition: int32(n)}))
	}
}

// MoveLog starts to move a partition's log to another log directory of this broker, and cancels an
// earlier move of the log. If this broker does not have the partition yet, MoveLog remembers the
// directory for later and returns REPLICA_NOT_AVAILABLE, as Kafka's
// ReplicaManager.alterReplicaLogDirs does.
func (m *Manager) MoveLog(id partition.ID, path string) protocol.Code {
	i := slices.IndexFunc(m.dirs, func(d *dir) bool { return d.hasPath(path) })
	if i < 0 {
		return protocol.LogDirNotFound
	}
	to := m.dirs[i]
	if !to.isUsable() {
		return protocol.KafkaStorageError
	}
	if to.cordoned.Load() {
		return protocol.InvalidReplicaAssignment
	}
	defer m.moves.lockRequests(id)()
	r, code := m.loadForTask(id)
	switch code {
	case protocol.None:
	case protocol.NotLeaderOrFollower:
		topic := m.image.Load().TopicByID(id.Topic)
		m.moves.mu.Lock()
		defer m.moves.mu.Unlock()
		if topic != nil && len(m.dirs) > 1 {
			m.moves.requestedDirs[logName(topic.Name, id)] = to
		}
		return protocol.ReplicaNotAvailable
	default:
		return code
	}
	if move := m.moves.find(r.name); move != nil {
		if move.to == to {
			return protocol.None
		}
		move.cancel()
	}
	if r.dir.Load() == to {
		return protocol.None
	}
	c := r.enqueue(jobMove)
	if code = m.moves.startMove(c, to); code != protocol.None {
		c.release()
	}
	return code
}

// hasPath reports whether path is the path of d.
func (d *dir) hasPath(path string) bool {
	abs, err := workdir.Abs(d.Path)
	return filepath.Clean(path) == d.Path || err == nil && filepath.Clean(path) == abs
}

// startMove creates the new log, so that the move continues after a restart, and starts to copy.
func (x *moves) startMove(c *claim, to *dir) protocol.Code {
	r := c.r
	l := r.claim(jobRead, nil) // c may have to wait, but no merge can replace the log any more
	if l == nil || l.dir == to {
		return protocol.KafkaStorageError
	}
	from, start := l.dir, l.log.Start()
	for _, d := range x.m.dirs {
		if d.offline.Load() { // the directory may contain an older copy of the log
			return protocol.KafkaStorageError
		}
	}
	// A move from there may have failed at its end (see move.switchLogs), and a power failure may have
	// left a directory without segments, which is not listed as a log.
	to.forgetLog(r.name)
	err := to.store.Remove(r.name)
	var log Log
	if err == nil {
		log, err = to.store.Log(r.name + futureSuffix)
	}
	if err == nil {
		err = log.Load()
	}
	if err == nil {
		err = log.Reset(start)
	}
	if err != nil {
		r.logError("log could not be moved to another directory", err, "dir", to.Path)
		return protocol.KafkaStorageError
	}
	x.addMove(c, route{from, to})
	if x.m.image.Load().Partition(r.id.Topic, r.id.Partition) == nil {
		x.m.removeLog(r.name) // the topic was deleted in the meantime
	} else if x.m.replicas.get(r.id) != r {
		x.forgetLog(r.name) // the replica was reassigned, so the claim can never be renewed
	}
	x.m.log.Info("moving log to another directory", "log", r.name, "from", from.Path, "to", to.Path)
	return protocol.None
}

func (x *moves) addMove(c *claim, on route) {
	v := &move{m: x.m, id: c.r.id, name: c.r.name, route: on, claim: c}
	x.mu.Lock()
	defer x.mu.Unlock()
	if other := x.byLog[v.name]; other != nil { // a start has found two copies
		other.claim.release()
	}
	x.byLog[v.name] = v
	x.currentDirs[v.name] = on.from
	if !x.working[on] && !x.m.closed.Load() {
		x.working[on] = true
		x.m.busy.Add(1)
		go x.copyLogs(on)
	}
}

func (x *moves) resumeMove(f interruptedMove, from *dir) {
	if r, _, _ := x.m.createReplica(f.id); r != nil {
		x.addMove(r.enqueue(jobMove), route{from, f.to})
	}
}

// forgetLog forgets the directory and the move of a log that is being deleted.
func (x *moves) forgetLog(name string) {
	if v := x.find(name); v != nil {
		v.mu.Lock()
		v.end()
		v.mu.Unlock()
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.currentDirs, name)
	delete(x.requestedDirs, name)
}

// interruptedMove is a log that was being copied to a directory when the broker stopped.
type interruptedMove struct {
	id   partition.ID
	name string
	to   *dir
}

// resumeMoves finds out after a start where each log is, because the broker may have stopped at any
// point of a move. The directories must know their logs by now.
func (x *moves) resumeMoves(img *controller.Image, futures []interruptedMove) {
	if len(x.m.dirs) == 1 {
		return
	}
	moving := map[string]bool{}
	for _, f := range futures {
		moving[f.name] = true
	}
	for t := range img.Topics() {
		x.m.logNames(t, func(id partition.ID, name string) { x.settleLog(t, id, name, moving[name]) })
	}
	for _, f := range futures {
		from := x.dirOfLog(f.name, false)
		if from == nil {
			from = x.findDirWithLog(f.name)
		}
		if from == nil {
			from = x.assignedDir(img.TopicByID(f.id.Topic), f.id)
		}
		switch {
		case from != nil && from != f.to:
			x.resumeMove(f, from)
		// The log is in the directory that could not be opened. The metadata must name that
		// directory, so that the replica counts as offline.
		case x.unopenedDir() != nil:
			x.resumeMove(f, x.unopenedDir())
			x.reportDir(f.id, x.unopenedDir())
		default: // the old directory no longer exists: Kafka's recoverAbandonedFutureLogs
			if err := f.to.store.Rename(f.name+futureSuffix, f.name); err != nil {
				x.m.log.Error("could not take over the copy of a log", "log", f.name,
					"dir", f.to.Path, "error", err)
			} else {
				f.to.addLog(f.name)
			}
		}
	}
}

// settleLog makes sure that only one directory contains the log, and remembers that directory if
// the metadata names another one. If two directories contain the log, the broker stopped just after
// the move, and the directory that the metadata names is the new one.
func (x *moves) settleLog(t *controller.Topic, id partition.ID, name string, moving bool) {
	assigned := x.assignedDir(t, id)
	has := x.findDirWithLog(name)
	if assigned == nil || has == nil || assigned.store == nil {
		return
	}
	if ok, _ := assigned.findLog(name); !ok {
		x.mu.Lock()
		x.currentDirs[name] = has
		x.mu.Unlock()
		if !moving {
			x.reportDir(id, has)
		}
		return
	}
	for _, d := range x.m.dirs {
		if ok, _ := d.findLog(name); !ok || d == assigned {
			continue
		}
		d.forgetLog(name)
		if err := d.store.Remove(name); err != nil {
			x.m.log.Error("could not remove the old log after a move to another directory",
				"log", name, "dir", d.Path, "error", err)
		}
	}
}

// assignedDir returns the directory that the metadata names for this broker's replica. It returns
// nil if the metadata names no directory, or a directory that this broker does not have.
func (x *moves) assignedDir(t *controller.Topic, id partition.ID) *dir {
	p := t.Partition(id.Partition)
	if p == nil {
		return nil
	}
	if i := slices.Index(p.Replicas, x.m.cfg.NodeID); i >= 0 && i < len(p.Directories) {
		return x.dirByID(p.Directories[i])
	}
	return nil
}

func (x *moves) dirByID(id protocol.UUID) *dir {
	for _, d := range x.m.dirs {
		if d.ID == id {
			return d
		}
	}
	return nil
}

// findDirWithLog returns the first directory that contains a log, or nil.
func (x *moves) findDirWithLog(name string) *dir {
	for _, d := range x.m.dirs {
		if ok, _ := d.findLog(name); ok {
			return d
		}
	}
	return nil
}

// unopenedDir returns a directory that could not be opened, or nil.
func (x *moves) unopenedDir() *dir {
	for _, d := range x.m.dirs {
		if d.store == nil {
			return d
		}
	}
	return nil
}

// reportDir reports the directory of a replica to the controller.
func (x *moves) reportDir(id partition.ID, d *dir) {
	if x.m.cfg.OnPlaced != nil {
		x.m.cfg.OnPlaced(id, d.ID)
	}
}
