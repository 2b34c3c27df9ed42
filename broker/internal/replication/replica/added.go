package replica

import "weir/wal"

// maxCopySaves limits the concurrent calls of saveCopy in a log directory. Each occupies a thread, and
// thousands of small replicas can catch up in one response.
const maxCopySaves = 8

// saveCopy makes the log of an added replica and its hints durable. It holds no lock while it waits for
// the disk.
func (r *replica) saveCopy(log Log) error {
	saves := r.dir.Load().copySaves
	saves <- struct{}{}
	defer func() { <-saves }()
	if r.m.closed.Load() {
		return wal.ErrClosed
	}
	err := log.Sync(log.End())
	if onDisk, ok := log.(*wal.Log); ok && err == nil {
		err = onDisk.SyncHints()
	}
	if err != nil {
		r.logError("added replica could not be synced, so its reassignment waits", err)
		return err
	}
	_, _ = r.m.withReplica(r.id, func(r *replica) { r.p.CopySaved() }) // an unloaded replica saves again
	return nil
}
