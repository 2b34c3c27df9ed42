package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"weir/broker/internal/remote/branch"
	"weir/broker/internal/remote/kafkadata"
	"weir/broker/internal/replication/replica"
	"weir/controller"
	"weir/controller/raft"
)

// openStored opens the directories of a broker that does not run, and returns its metadata.
// openKafka is called if the broker continues Kafka's data. needsAllDirs rejects a directory that
// the broker has never used.
func (st *storage) openStored(
	ctx context.Context, openKafka func(*kafkadata.Data) error, needsAllDirs bool,
) (*controller.Image, error) {
	if err := st.readDirs(); err != nil {
		return nil, err
	}
	dir := st.dirs.MetadataDir()
	if !st.dirs.HasMetadata() && st.kafka != nil {
		return nil, fmt.Errorf("%s contains only Apache Kafka data: start the broker on it first",
			st.settings.LogDirs()[0])
	}
	if !st.dirs.HasMetadata() {
		return nil, fmt.Errorf("%s contains no broker data: specify the data directory with --set log.dirs=", dir)
	}
	if unfinished, err := st.dirs.ResetUnfinished(); err != nil || unfinished {
		return nil, errors.Join(err, errors.New("a reset was interrupted: start the broker, and stop it again"))
	}
	if needsAllDirs {
		if err := st.dirs.CheckUsed(); err != nil { // opening would format it
			return nil, err
		}
	}
	err := st.openReplicas(withoutCluster)
	if errors.Is(err, replica.ErrLocked) {
		return nil, fmt.Errorf("%w: stop the broker first", err)
	}
	if err == nil && st.kafka != nil {
		st.source = &kafkaData{stateSource: st.source, data: st.kafka}
		if err = st.kafka.CheckComplete(); err == nil {
			err = openKafka(st.kafka)
		}
	}
	if err != nil {
		return nil, err
	}
	img, err := raft.ReadImage(st.dirs.MetadataPath())
	if err != nil {
		return nil, fmt.Errorf("metadata in %s: %w", dir, err)
	}
	st.tiered.Apply(nil, img, nil)
	if _, err := branch.LoadPoint(dir); errors.Is(err, fs.ErrNotExist) {
		return img, nil
	}
	x := &branched{stateSource: st.source}
	if err := x.load(ctx, st); err != nil {
		return nil, err
	}
	x.image.Store(img)
	st.source = x
	return img, nil
}

// closeStored closes what openStored has opened, also if that has failed.
func (st *storage) closeStored() error {
	st.end()
	return errors.Join(st.closeLogs(), st.closeDirs())
}
