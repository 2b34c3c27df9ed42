package replica

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/report/balance"
	"weir/internal/report/nodehealth"
	"weir/internal/sys/budget"
	"weir/internal/text/repeats"
	"weir/protocol"
	"weir/wal"
)

// dir is one log directory.
type dir struct {
	m *Manager
	DirConfig
	scheduler *scheduler
	store     Store // nil if the directory could not be opened
	offline   atomic.Bool
	full      atomic.Bool // offline until there is free space
	repeats   repeats.Filter
	// cordoned means that new partitions get other directories, if there are any (KIP-1066).
	cordoned    atomic.Bool
	spaceIsLate atomic.Int32 // calls of store.Room that space has given up on, and that still wait
	// lastSpace is the last result of space, or nil. Choosing a directory must not wait for a disk.
	lastSpace atomic.Pointer[balance.Dir]
	copySaves chan struct{} // has an element for each saveCopy in progress

	mu sync.Mutex
	// The logs that belong in this directory. It is only used with several directories.
	names map[string]struct{}

	strayMu  sync.Mutex
	noStrays bool // the directory is known to have no stray logs
}

// addLog records that a log belongs in this directory.
func (d *dir) addLog(name string) {
	if len(d.m.dirs) == 1 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names == nil {
		d.names = make(map[string]struct{})
	}
	d.names[name] = struct{}{}
}

// forgetLog undoes addLog.
func (d *dir) forgetLog(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.names, name)
}

func (d *dir) findLog(name string) (ok bool, n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, ok = d.names[name]
	return ok, len(d.names)
}

// wentOffline fails the partitions of this directory only. The store has logged the reason. It may
// be called again if a full directory later fails for good.
func (d *dir) wentOffline(_ string, err error) {
	m := d.m
	d.full.Store(errors.Is(err, wal.ErrNoSpace))
	d.offline.Store(true)
	m.replicas.forEach(func(r *replica) {
		e := takeEffects()
		r.mu.Lock()
		if r.p != nil && r.dir.Load() == d {
			r.unload(e)
		}
		r.mu.Unlock()
		completeWaiters(e)
		putEffects(e)
	})
	if !d.full.Load() {
		m.moves.cancelMovesTo(d)
	}
	if m.cfg.OnDirs != nil {
		m.cfg.OnDirs()
	}
}

// cameBack marks the directory as online, so that its partitions are loaded again from disk.
func (d *dir) cameBack(string) {
	d.offline.Store(false)
	if d.m.cfg.OnDirs != nil {
		d.m.cfg.OnDirs()
	}
}

// maxOpenSegments is how many segments a broker keeps open if its budget allows. Opening a file costs
// more than appending a small batch to it, and a busy partition needs two.
const maxOpenSegments = 16_384

// dirBudget returns the budget for one of several log directories. An append holds its memory during
// the write, so a hung disk would exhaust a pool that it shared with the others.
func dirBudget(b budget.Budget, dirs int) *budget.Budget {
	if dirs > 1 {
		b.Work = budget.NewPool(b.Work.Name(), b.Work.Size()/dirs, b.Work.Source())
	}
	return &b
}

func (m *Manager) openDirs() error {
	var failed []error
	open := 0
	for _, c := range m.cfg.Dirs {
		c.Path = filepath.Clean(c.Path)
		d := &dir{m: m, DirConfig: c, copySaves: make(chan struct{}, maxCopySaves)}
		d.scheduler = newScheduler(d)
		m.dirs = append(m.dirs, d)
		o := wal.Options{
			FS:        m.cfg.FS,
			Now:       m.cfg.Now,
			Logger:    m.log,
			OnOffline: d.wentOffline,
			OnOnline:  d.cameBack,
			Disk:      c.Disk,
			OnDamage:  m.repairs.noteDamage,
			MaxOpen:   max(maxOpenSegments/len(m.cfg.Dirs), wal.DefaultMaxOpen),
			Budget:    dirBudget(*m.cfg.Budget, len(m.cfg.Dirs)),
			// For wal, 0 is the default.
			CutTailRetention: cmp.Or(m.cfg.Static.Duration("log.cut.tail.retention.ms"), 1),
		}
		var err error
		if d.store, err = openStore(m.cfg.OpenStore, c, o); err == nil {
			open++
			continue
		}
		d.store = nil
		d.offline.Store(true)
		if errors.Is(err, wal.ErrLocked) {
			return errors.Join(fmt.Errorf("log directory %s: %w", c.Path, err), m.closeDirs())
		}
		failed = append(failed, fmt.Errorf("log directory %s: %w", c.Path, err))
	}
	switch {
	case open > 0:
		for _, err := range failed {
			m.log.Error("log directory is offline", "error", err)
		}
	case len(failed) == 0:
		return errors.New("no log directory is configured: set log.dirs")
	case len(failed) > 1:
		return fmt.Errorf("%w, and none of the other %d log directories can be used either",
			failed[0], len(failed)-1)
	default:
		return failed[0]
	}
	return nil
}

// openStore opens a log directory, and completes what a crash has interrupted.
func openStore(
	open func(DirConfig, wal.Options) (Store, error), c DirConfig, o wal.Options,
) (Store, error) {
	s, err := open(c, o)
	if err != nil {
		return nil, err
	}
	if err := finishMerges(s); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// closeDirs closes the log directories. It ignores directories that are offline, which was logged
// when it happened.
func (m *Manager) closeDirs() error {
	var errs []error
	for _, d := range m.dirs {
		if d.store == nil {
			continue
		}
		if err := d.store.Close(); err != nil && !errors.Is(err, wal.ErrOffline) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (m *Manager) removeLogFiles(name string) {
	for _, d := range m.dirs {
		has, _ := d.findLog(name)
		d.forgetLog(name)
		switch {
		case d.store == nil:
		case has || len(m.dirs) == 1:
			d.removeLogFiles(name)
		case !d.isHung(): // otherwise the next start removes a copy that it may have
			d.awaitUnlessHung(func() { d.removeLogFiles(name) })
		}
	}
}

// removeReplica deletes a log. If its partition still exists, its cut tails stay: no other replica
// has those records.
func (d *dir) removeReplica(name string) error {
	id, ok := parseLogName(name)
	if s, isWAL := d.store.(walStore); ok && isWAL && d.m.image.Load().Partition(id.Topic, id.Partition) != nil {
		if err := s.DetachCutTails(name); err != nil {
			return err
		}
	}
	return d.store.Remove(name)
}

func (d *dir) removeLogFiles(name string) {
	err := d.removeReplica(name)
	if len(d.m.dirs) > 1 {
		err = errors.Join(err, d.store.Remove(name+futureSuffix))
	}
	if err != nil && !d.offline.Load() {
		d.m.log.Error("could not remove a log", "log", name, "dir", d.Path, "error", err)
	}
}

// unreadSize returns the size of a log that is not loaded.
func (m *Manager) unreadSize(name string) (size int64) {
	for _, d := range m.dirs {
		if has, _ := d.findLog(name); (has || len(m.dirs) == 1) && !d.offline.Load() {
			size, _ = d.store.Size(name)
		}
	}
	return size
}

// dirOf returns the directory of a partition's ith replica. The first of these that applies:
//
//   - the directory that moves knows: the log is being moved out of it, has just been moved there,
//     or a client has asked for it before the partition existed
//   - the directory that the metadata names
//   - the directory that already contains the log
//   - the best directory for a new log: see isBetter
//
// dirOf returns nil if the metadata names a directory that is missing but may come back.
func (m *Manager) dirOf(name string, p *controller.Partition, i int) *dir {
	id := controller.DirUnassigned
	if i < len(p.Directories) {
		id = p.Directories[i]
	}
	if d := m.moves.dirOfLog(name, isUnassigned(id)); d != nil {
		d.addLog(name)
		return d
	}
	if !isUnassigned(id) {
		if d := m.moves.dirByID(id); d != nil || !m.mayCreateAnew(p) {
			return d
		}
	}
	if len(m.dirs) == 1 {
		return m.dirs[0]
	}
	m.choosingDir.Lock() // another goroutine may choose for the same log
	defer m.choosingDir.Unlock()
	var best *dir
	fewest := 0
	for _, d := range m.dirs {
		has, n := d.findLog(name)
		if has {
			return d
		}
		if !d.offline.Load() && (best == nil || d.isBetter(n, best, fewest)) {
			best = d
			fewest = n
		}
	}
	if best != nil {
		best.addLog(name)
	}
	return best
}

// isBetter reports whether a new log belongs in d, which has n logs, rather than in another directory. One
// that is cordoned, hung or full comes last, and before it one that is over 80 % full. Otherwise the free
// space per log decides, or on one file system the number of logs.
//
// Differs from Kafka, which only counts logs, and so fills the smallest disk first.
func (d *dir) isBetter(n int, other *dir, otherN int) bool {
	if avoided := d.isAvoided(); avoided != other.isAvoided() {
		return !avoided
	}
	a, b := d.lastSpace.Load(), other.lastSpace.Load()
	if a == nil || b == nil || a.SharesDisk(*b) {
		return n < otherN
	}
	isTight := func(s *balance.Dir) bool { return s.Used > s.Capacity/100*balance.DefaultDiskPercent }
	if isTight(a) != isTight(b) {
		return isTight(b)
	}
	return (a.Capacity-a.Used)/int64(n+1) > (b.Capacity-b.Used)/int64(otherN+1)
}

func (d *dir) isAvoided() bool { return d.cordoned.Load() || d.Disk.State() != "" }

// mayCreateAnew reports whether a partition can be created anew although the metadata names a
// directory that is missing. This requires that every configured directory can be read, as an
// unreadable one may be the missing one, and that another broker leads the partition and so has its
// records. Kafka's Partition.createLogInAssignedDirectoryId does not require a leader elsewhere,
// because an operator formats Kafka's directories and knows which are new. Here the missing
// directory may just not be mounted.
func (m *Manager) mayCreateAnew(p *controller.Partition) bool {
	return p.Leader >= 0 && p.Leader != m.cfg.NodeID &&
		!slices.ContainsFunc(m.dirs, func(d *dir) bool { return d.offline.Load() })
}

// placePartition chooses the directory of a partition as soon as the partition is in the metadata,
// and reports the choice if the metadata does not have it.
func (m *Manager) placePartition(topic *controller.Topic, n int32) {
	p := topic.Partition(n)
	i := slices.Index(p.Replicas, m.cfg.NodeID)
	if i < 0 {
		return
	}
	named := i < len(p.Directories) && !isUnassigned(p.Directories[i])
	known := named && m.moves.dirByID(p.Directories[i]) != nil
	if len(m.dirs) == 1 && (known || !named) {
		return
	}
	id := partition.ID{Topic: topic.ID, Partition: n}
	name := logName(topic.Name, id)
	d := m.dirOf(name, p, i)
	if d == nil {
		return
	}
	d.addLog(name)
	if named && p.Directories[i] == d.ID {
		m.moves.confirmDir(name, d)
	}
	if !known && d.store != nil && m.cfg.OnPlaced != nil {
		m.cfg.OnPlaced(id, d.ID)
	}
}

// placeAllPartitions places all partitions that are in the metadata at the start. If a log
// directory could not be opened, it may contain the logs that were found nowhere. They are not
// created again elsewhere.
func (m *Manager) placeAllPartitions(img *controller.Image) {
	var closed *dir
	for _, d := range m.dirs {
		if d.store == nil {
			closed = d
		}
	}
	for t := range img.Topics() {
		for n := range t.Partitions {
			if closed != nil && len(m.dirs) > 1 {
				closed.claimMissingLog(t, int32(n))
			}
			m.placePartition(t, int32(n))
		}
	}
	for _, d := range m.dirs {
		d.reportChangedID(img)
	}
}

// reportChangedID logs an error if d has the log of a partition without a leader, but the metadata
// expects that log in a directory that this broker does not have. That happens after
// meta.properties was lost or damaged. The log is not used, because it could also be an outdated
// copy, with the current one on a disk that is not mounted.
func (d *dir) reportChangedID(img *controller.Image) {
	if d.store == nil {
		return
	}
	for topic := range img.Topics() {
		for n, part := range topic.Partitions {
			i := slices.Index(part.Replicas, d.m.cfg.NodeID)
			if part.Leader >= 0 || i < 0 || i >= len(part.Directories) {
				continue
			}
			id := part.Directories[i]
			if isUnassigned(id) || id == controller.DirLost || d.m.moves.dirByID(id) != nil {
				continue
			}
			name := logName(topic.Name, partition.ID{Topic: topic.ID, Partition: int32(n)})
			if size, _ := d.store.Size(name); size > 0 {
				d.m.log.Error(fmt.Sprintf("logs are offline because the metadata expects them in a log "+
					"directory with a different id. If meta.properties was lost or corrupted, stop the "+
					"broker and run weir check --set-directory-id=%s %s", id, d.Path), "dir", d.Path, "id", d.ID, "log", name)
				return
			}
		}
	}
}

// claimMissingLog records that a partition may be in d if the metadata names no directory and no
// other directory contains its log.
func (d *dir) claimMissingLog(t *controller.Topic, n int32) {
	name := logName(t.Name, partition.ID{Topic: t.ID, Partition: n})
	for _, other := range d.m.dirs {
		if has, _ := other.findLog(name); has {
			return
		}
	}
	part := t.Partition(n)
	i := slices.Index(part.Replicas, d.m.cfg.NodeID)
	if i >= 0 && (i >= len(part.Directories) || isUnassigned(part.Directories[i])) {
		d.addLog(name)
	}
}

func isUnassigned(id protocol.UUID) bool {
	return id == controller.DirUnassigned || id == controller.DirMigrating
}

// Dirs describes the log directories in their configured order. It lists their logs only if
// withLogs is set. Otherwise it does not wait for a disk that is slow to respond.
func (m *Manager) Dirs(withLogs bool) []partition.DirInfo {
	out := make([]partition.DirInfo, len(m.dirs))
	for i, d := range m.dirs {
		out[i] = partition.DirInfo{
			ID:          d.ID,
			Path:        d.Path,
			TotalBytes:  -1,
			UsableBytes: -1,
			Cordoned:    d.cordoned.Load(),
			Hung:        d.Disk.State() == nodehealth.Hung,
		}
		if d.offline.Load() {
			out[i].Code = protocol.KafkaStorageError
			out[i].Full = d.full.Load()
			continue
		}
		if withLogs {
			out[i].Logs, out[i].ReservedBytes = m.logsOf(d), d.reserved(out[i].TotalBytes)
		}
	}
	// The space comes last, so that it includes the sizes above, and is equal on a shared file system.
	for i, d := range m.dirs {
		if out[i].Code == protocol.None {
			out[i].TotalBytes, out[i].UsableBytes = d.space()
		}
	}
	return out
}

// FailedDirs returns the paths of the log directories that are offline for another reason than a
// full disk. Unlike Dirs, it never waits for a disk.
func (m *Manager) FailedDirs() (paths []string) {
	for _, d := range m.dirs {
		if d.offline.Load() && !d.full.Load() {
			paths = append(paths, d.Path)
		}
	}
	return paths
}

// spaceWait limits the wait for the free space of a directory. Heartbeats and metrics need it.
const spaceWait = time.Second

// space returns the size and the free bytes of the file system, or -1 if they are not known.
func (d *dir) space() (total, usable int64) {
	unknown := [2]int64{-1, -1}
	if d.spaceIsLate.Load() > 0 {
		return -1, -1
	}
	result := make(chan [2]int64, 1)
	go func() {
		if total, usable, err := d.store.Room(); err == nil {
			d.lastSpace.Store(&balance.Dir{Capacity: total, Used: total - usable})
			result <- [2]int64{total, usable}
		} else {
			result <- unknown
		}
	}()
	select {
	case r := <-result:
		return r[0], r[1]
	case <-time.After(spaceWait):
		d.spaceIsLate.Add(1)
		go func() { <-result; d.spaceIsLate.Add(-1) }()
		return -1, -1
	}
}

// reserved returns the reserved bytes of the file system, whose size space has just returned, or 0.
func (d *dir) reserved(total int64) int64 {
	if total > 0 && d.m.cfg.FS != nil {
		if s, err := d.m.cfg.FS.Statfs(d.Path); err == nil && s.Total == total {
			return s.Reserved
		}
	}
	return 0
}

// logsOf lists the partitions whose log is in d. This includes partitions that the metadata assigns
// to d but that have no data yet.
func (m *Manager) logsOf(d *dir) []partition.LogInfo {
	img := m.image.Load()
	seen := map[partition.ID]bool{}
	var out []partition.LogInfo
	add := func(id partition.ID, name string) {
		if !seen[id] {
			seen[id] = true
			size, _ := d.store.Size(name)
			out = append(out, partition.LogInfo{ID: id, Size: size})
		}
	}
	if names, err := d.store.Names(); err == nil {
		for _, name := range names {
			if id, ok := parseLogName(name); ok && img.Partition(id.Topic, id.Partition) != nil {
				add(id, name)
			}
		}
	}
	m.moves.mu.Lock()
	moves := m.moves.movesTo(d)
	m.moves.mu.Unlock()
	for _, move := range moves {
		size, _ := d.store.Size(move.name + futureSuffix)
		out = append(out, partition.LogInfo{ID: move.id, Size: size, OffsetLag: move.lag(), Future: true})
	}
	for t := range img.Topics() {
		for n, part := range t.Partitions {
			i := slices.Index(part.Replicas, m.cfg.NodeID)
			if i < 0 {
				continue
			}
			id := partition.ID{Topic: t.ID, Partition: int32(n)}
			name := logName(t.Name, id)
			named := i < len(part.Directories) && part.Directories[i] == d.ID
			if at := m.moves.dirOfLog(name, false); at != nil {
				named = at == d
			}
			if named || len(m.dirs) == 1 {
				add(id, name)
			}
		}
	}
	return out
}

// logNames calls fn with the name of each log that this broker has for the topic t.
func (m *Manager) logNames(t *controller.Topic, fn func(id partition.ID, name string)) {
	for n, p := range t.Partitions {
		if slices.Contains(p.Replicas, m.cfg.NodeID) {
			id := partition.ID{Topic: t.ID, Partition: int32(n)}
			fn(id, logName(t.Name, id))
		}
	}
}
