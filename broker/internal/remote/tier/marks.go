package tier

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"weir/controller"
	"weir/internal/sys/slowlock"
	"weir/protocol"
)

// A mark is an empty object directly below the cluster's prefix, where earlier versions ignore it.
const (
	markPrefix = "mark-"
	markFormat = markPrefix + "%d-%d-%x-%s"
)

// savedMark is the newest metadata with which a broker may have changed objects.
type savedMark struct {
	controller.Mark
	// directory is one of the broker's log directories. It tells apart clusters with the same id.
	directory string
}

func (m savedMark) name() string { return fmt.Sprintf(markFormat, m.Term, m.Offset, m.ID, m.directory) }

// isMissingIn reports whether img lacks the mark, and no recovery has skipped beyond it.
func (m savedMark) isMissingIn(img *controller.Image) bool {
	return img.Lacks(m.Mark) && m.Term >= img.RecoveryTerm()
}

// isOf reports whether a broker, which may be nil, has written the mark.
func (m savedMark) isOf(b *controller.Broker) bool {
	return b != nil && slices.ContainsFunc(b.LogDirs, func(id protocol.UUID) bool { return id.String() == m.directory })
}

// Marks returns the marks of the metadata with which brokers have used the bucket under this cluster's id.
// The Store need not be started.
func (s *Store) Marks(ctx context.Context) ([]controller.Mark, error) {
	saved, err := s.listMarks(ctx, s.clusterPrefix())
	var marks []controller.Mark
	for _, m := range saved {
		marks = append(marks, m.Mark)
	}
	return marks, err
}

func (s *Store) listMarks(ctx context.Context, cluster string) (marks []savedMark, err error) {
	entries, err := s.listEntries(ctx, cluster+markPrefix)
	for _, e := range entries {
		var m savedMark
		name := strings.TrimPrefix(e.Key, cluster)
		if _, err := fmt.Sscanf(name, markFormat, &m.Term, &m.Offset, &m.ID, &m.directory); err == nil {
			marks = append(marks, m)
		}
	}
	return marks, err
}

// markedBucket saves this broker's mark before each change.
type markedBucket struct {
	Bucket
	s *Store

	mu    slowlock.Mutex
	saved savedMark
}

// PutObject implements Bucket.
func (b *markedBucket) PutObject(ctx context.Context, key string, o Upload) error {
	if err := b.saveMark(ctx); err != nil {
		return err
	}
	return b.Bucket.PutObject(ctx, key, o)
}

// Delete implements Bucket.
func (b *markedBucket) Delete(ctx context.Context, keys []string) error {
	if err := b.saveMark(ctx); err != nil {
		return err
	}
	return b.Bucket.Delete(ctx, keys)
}

// saveMark replaces this broker's mark if the metadata has changed.
func (b *markedBucket) saveMark(ctx context.Context) error {
	s := b.s
	if err := s.verifyHistory(ctx); err != nil || s.check.Load() == nil {
		return err
	}
	needed := s.image.Load().Offset
	b.mu.Lock()
	defer b.mu.Unlock()
	img, prefix := s.image.Load(), s.clusterPrefix()
	me := img.Broker(s.cfg.NodeID)
	if b.saved.Offset >= needed || me == nil || len(me.LogDirs) == 0 || !hasTieredTopics(img) {
		return nil
	}
	next := savedMark{img.Mark(), me.LogDirs[0].String()}
	if err := b.Bucket.PutObject(ctx, prefix+next.name(), Upload{Body: strings.NewReader("")}); err != nil {
		return err
	}
	b.saved = next
	// Older marks are harmless, so a failure must not stop uploads. The next mark deletes them.
	_ = b.deleteMarks(ctx, func(m savedMark) bool { return m != next && m.isOf(me) && !m.isMissingIn(img) })
	return nil
}

func (b *markedBucket) deleteMarks(ctx context.Context, isObsolete func(savedMark) bool) error {
	prefix := b.s.clusterPrefix()
	marks, err := b.s.listMarks(ctx, prefix)
	var keys []string
	for _, m := range marks {
		if isObsolete(m) {
			keys = append(keys, prefix+m.name())
		}
	}
	if len(keys) == 0 {
		return err
	}
	return b.Bucket.Delete(ctx, keys)
}

// sweepMarks deletes the marks of a cluster without tiered topics, so that it leaves nothing behind.
func (s *Store) sweepMarks(img *controller.Image) error {
	if hasTieredTopics(img) {
		return nil
	}
	directories := directoriesOf(img)
	return s.marked.deleteMarks(s.ctx, func(m savedMark) bool {
		return !m.isMissingIn(img) || s.takesOver && !slices.Contains(directories, m.directory)
	})
}

// refreshMark keeps the mark current while nothing is uploaded, so that a copy of an earlier backup does
// not start and change the objects.
func (s *Store) refreshMark() {
	// The bucket may be read-only. Whatever needs the mark reports the error.
	if err := s.marked.saveMark(s.ctx); err != nil {
		s.log.Debug("tiered storage: cannot save the mark of the metadata", "error", err)
	}
}
