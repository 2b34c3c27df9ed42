package segments

import (
	"errors"
	"io/fs"
	"strconv"
	"strings"

	"weir/broker/internal/replication/partition"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// readEpochs reads leader-epoch-checkpoint. If the file is damaged, readEpochs finds the epochs in
// the batches.
func (p *Part) readEpochs() ([]partition.EpochStart, error) {
	data, err := p.readFile(epochsFile)
	if err != nil {
		return nil, err
	}
	if all, ok := parseEpochs(string(data)); ok {
		return all, nil
	}
	var all []partition.EpochStart
	err = p.eachBatch(0, func(b record.Batch) bool {
		all = addEpoch(all, b)
		return true
	})
	return all, err
}

// parseEpochs parses a version, the number of epochs, and then each epoch with its first offset.
func parseEpochs(text string) (all []partition.EpochStart, ok bool) {
	words := strings.Fields(text)
	if len(words) < 2 || words[0] != "0" || words[1] != strconv.Itoa(len(words)/2-1) {
		return nil, false
	}
	for words = words[2:]; len(words) > 1; words = words[2:] {
		epoch, badEpoch := strconv.ParseInt(words[0], 10, 32)
		start, badStart := strconv.ParseInt(words[1], 10, 64)
		next := partition.EpochStart{Epoch: int32(epoch), Start: start}
		if n := len(all); badEpoch != nil || badStart != nil ||
			n > 0 && (all[n-1].Epoch >= next.Epoch || all[n-1].Start >= next.Start) {
			return nil, false
		}
		all = append(all, next)
	}
	return all, len(words) == 0
}

// addEpoch adds the leader epoch of the next batch, if it is new.
func addEpoch(all []partition.EpochStart, b record.Batch) []partition.EpochStart {
	epoch := b.LeaderEpoch()
	if n := len(all); epoch < 0 || n > 0 && epoch <= all[n-1].Epoch {
		return all
	}
	return append(all, partition.EpochStart{Epoch: epoch, Start: b.BaseOffset()})
}

// readFile reads a small file of the folder.
func (p *Part) readFile(name string) ([]byte, error) { return vfs.ReadFile(p.fs, p.path(name)) }

// isMissing reports whether a file does not exist.
func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }
