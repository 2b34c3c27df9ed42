package replica

import (
	"time"

	"weir/protocol"
)

// unsynced describes appended records of a topic with flush.messages, or of a replica that a
// reassignment adds. They must be synced before the next request, which acknowledges them.
type unsynced struct {
	p     *followedPartition
	log   Log
	upTo  int64
	added *replica // nil unless the partition has asked for SaveCopy
}

func (u unsynced) sync() error {
	if u.added != nil {
		return u.added.saveCopy(u.log)
	}
	return u.log.Sync(u.upTo)
}

const (
	// syncWait is how long the other partitions of a leader wait for syncs. It is enough for most
	// disks, and saves removing partitions from the session and adding them again.
	syncWait = 25 * time.Millisecond
	// syncCheckMs is how often a fetcher looks whether a slower sync has ended.
	syncCheckMs = 10
)

// syncRecords syncs the records that the next request would acknowledge. A partition whose sync is
// slow or has failed is left out of the request. The error is logged by saveCopy, or by the
// goroutine that syncs the partition itself.
func (f *fetcher) syncRecords() {
	if len(f.unsynced) == 0 {
		return
	}
	done := make(chan struct{}, len(f.unsynced))
	for _, u := range f.unsynced {
		u.p.syncs.Add(1)
		f.m.fetchers.wg.Go(func() {
			if u.sync() != nil {
				u.p.syncFailed.Store(true)
			}
			u.p.syncs.Add(-1)
			done <- struct{}{}
		})
	}
	late := time.NewTimer(syncWait)
	defer late.Stop()
	for left := len(f.unsynced); left > 0; left-- {
		select {
		case <-done:
		case <-late.C:
			left = 0
		}
	}
	for _, u := range f.unsynced {
		switch {
		case u.p.state != fetchActive:
		case u.p.syncs.Load() > 0:
			f.pausePartition(u.p, syncCheckMs)
		case u.p.syncFailed.Swap(false):
			f.pauseAfterError(u.p, protocol.KafkaStorageError)
		}
	}
	clear(f.unsynced)
	f.unsynced = f.unsynced[:0]
}

// copySyncBytes is how much a move copies between two syncs.
const copySyncBytes = 4 << 20

// syncCopy counts n bytes of a replica that is being moved here, and syncs them in small steps in the
// background. The sync of a whole segment would occupy the disk for so long that producers notice.
func (f *fetcher) syncCopy(p *followedPartition, log Log, n int) {
	if p.copied += n; p.copied < copySyncBytes || p.syncs.Load() > 0 {
		return
	}
	p.copied = 0
	p.syncs.Add(1)
	upTo := p.offset
	f.m.fetchers.wg.Go(func() {
		defer p.syncs.Add(-1)
		_ = log.Sync(upTo) // nothing waits for it, and a disk error takes the directory offline
	})
}
