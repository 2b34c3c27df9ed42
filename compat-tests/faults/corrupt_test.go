package faults

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"weir/internal/testkit/workload"
)

// corruptPartition damages the files of a random partition while the brokers run. Each batch keeps
// an intact copy that survives a power failure: only partitions without earlier damage are chosen,
// and only batches that all replicas have.
func (r *run) corruptPartition() {
	names := r.logNames()
	for _, n := range r.random.Perm(len(names)) {
		logs := r.commonBatches(names[n])
		if len(logs[0]) == 0 {
			continue
		}
		for _, b := range r.nodes {
			r.network.must("sync -f " + b.dir)
		}
		order := r.random.Perm(brokers)
		victims := 1 + r.random.IntN(brokers)
		sealed := len(logs[0])
		for _, batches := range logs {
			if i := slices.IndexFunc(batches, func(b workload.Batch) bool { return !b.Sealed }); i >= 0 {
				sealed = min(sealed, i)
			}
		}
		if victims == brokers && sealed >= brokers {
			// The replicas must repair each other. Damage in the last file can cost all that follows.
			for part, i := range order {
				r.damage(r.nodes[i], names[n], logs[i][part*sealed/brokers+r.random.IntN(sealed/brokers):][:1], false)
			}
			return
		}
		for _, i := range order[:min(victims, brokers-1)] {
			r.damage(r.nodes[i], names[n], logs[i][r.random.IntN(len(logs[i])):], r.random.IntN(2) == 0)
		}
		return
	}
}

// commonBatches returns, for each broker, its copies of the batches that all brokers have. It
// returns none if a replica is damaged.
func (r *run) commonBatches(name string) (logs [brokers][]workload.Batch) {
	copies := map[workload.BatchID]int{}
	for i, b := range r.nodes {
		var err error
		if logs[i], err = workload.ReadLog(filepath.Join(b.dir, "data", name)); err != nil {
			return [brokers][]workload.Batch{}
		}
		for _, batch := range logs[i] {
			copies[batch.ID()]++
		}
	}
	for i := range logs {
		logs[i] = slices.DeleteFunc(logs[i], func(b workload.Batch) bool { return copies[b.ID()] != brokers })
	}
	return logs
}

// damage flips a bit in the first of some batches. With zero, it overwrites up to 4 KiB from there
// instead, but nothing outside these batches.
func (r *run) damage(b *node, name string, batches []workload.Batch, zero bool) {
	first := batches[0]
	from, end := first.Position+workload.CRCFrom, first.Position+first.Size()
	for i := 1; zero && i < len(batches) && batches[i].File == first.File && batches[i].FirstOffset == batches[i-1].Next(); i++ {
		end = batches[i].Position + batches[i].Size()
	}
	var err error
	if zero {
		err = overwrite(first.File, from, min(end-from, 4096), func(old []byte) { clear(old) })
	} else {
		err = r.flipBit(first.File, from+r.random.Int64N(end-from))
	}
	switch {
	case errors.Is(err, fs.ErrNotExist): // retention has deleted the file
	case err != nil:
		r.t.Fatal(err)
	default:
		r.damaged++
		r.logf("offset %d of %s on broker %d is damaged; zeroed: %v, sealed: %v", first.FirstOffset, name, b.id, zero, first.Sealed)
	}
}

func (r *run) flipBit(file string, at int64) error {
	return overwrite(file, at, 1, func(old []byte) { old[0] ^= 1 << r.random.IntN(8) })
}

// overwrite changes bytes of a file in place and durably. It does nothing if the file has become
// too short.
func overwrite(file string, at, size int64, change func([]byte)) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	data := make([]byte, size)
	if _, err := f.ReadAt(data, at); err != nil {
		return errors.Join(fs.ErrNotExist, f.Close())
	}
	change(data)
	_, err = f.WriteAt(data, at)
	return errors.Join(err, f.Sync(), f.Close())
}

// corruptMetadata restarts a broker with a flipped bit in its metadata log, when the other two have
// their votes and intact copies.
func (r *run) corruptMetadata(b *node) {
	// The voters can only be polled.
	for limit := time.Now().Add(healWithin); r.missingVotes() != ""; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(limit) {
			r.t.Fatalf("the quorum has not recovered: %s", r.missingVotes())
		}
	}
	b.kill()
	files, _ := filepath.Glob(filepath.Join(b.dir, "data", "__cluster_metadata", "log", "[0-9]*")) // the pattern is valid
	var largest string
	var size int64
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.Size() > size {
			largest, size = file, info.Size()
		}
	}
	if size == 0 {
		r.t.Fatalf("broker %d has no metadata log", b.id)
	}
	at := r.random.Int64N(size)
	r.logf("byte %d of %s is damaged", at, largest)
	if err := r.flipBit(largest, at); err != nil {
		r.t.Fatal(err)
	}
	b.begin()
	b.awaitReady()
}
