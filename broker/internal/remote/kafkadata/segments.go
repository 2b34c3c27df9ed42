package kafkadata

import (
	"fmt"
	"path/filepath"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/remote/kafkadata/segments"
	"weir/wal/vfs"
)

// place is where Kafka has a partition, and what its directory says about it.
type place struct {
	dir     int    // the index in Config.Dirs
	folder  string // the path
	options segments.Options
}

// open opens the files of the partition.
func (p *place) open(fsys vfs.FS) (*segments.Part, error) {
	files, err := segments.Open(fsys, p.folder, p.options)
	if err != nil {
		return nil, fmt.Errorf("cannot read Kafka's data: %w", err)
	}
	return files, nil
}

// findPlaces returns where each partition lies. The first start needs that several times, so the
// result is kept, and the caller must not change it.
func (d *Data) findPlaces() (map[directory.Partition]place, error) {
	if d.places != nil {
		return d.places, nil
	}
	places := map[directory.Partition]place{}
	for i := range d.cfg.Dirs {
		k := &d.cfg.Dirs[i]
		here, err := placesIn(d.cfg.FS, k.Directory)
		if err != nil {
			return nil, k.ExplainDenied(d.cfg.FS, err)
		}
		for _, p := range k.Partitions {
			if was, twice := places[p]; twice {
				return nil, fmt.Errorf("%s and %s both contain %s, and Kafka would not start with them: move "+
					"one of the two directories elsewhere", d.cfg.Dirs[was.dir].Directory.Path,
					k.Directory.Path, p.Folder())
			}
			at := here[p]
			at.dir = i
			places[p] = at
		}
	}
	d.places = places
	return places, nil
}

// placesIn returns the places of the partitions in one directory, without place.dir.
func placesIn(fsys vfs.FS, k *directory.Directory) (map[directory.Partition]place, error) {
	starts, err := k.ReadOffsets(fsys, directory.LogStarts)
	if err != nil {
		return nil, err
	}
	flushed, err := k.ReadOffsets(fsys, directory.Flushed)
	if err != nil {
		return nil, err
	}
	places := make(map[directory.Partition]place, len(k.Partitions))
	for _, p := range k.Partitions {
		// Kafka marks a stop as clean even if it could not write the checkpoint, as on a full disk.
		o := segments.Options{Start: starts[p], Flushed: -1, Clean: k.CleanlyStopped, Checkpoint: flushed[p]}
		if offset, ok := flushed[p]; ok && !o.Clean {
			o.Flushed = offset
		}
		places[p] = place{folder: filepath.Join(k.Path, p.Folder()), options: o}
	}
	return places, nil
}
