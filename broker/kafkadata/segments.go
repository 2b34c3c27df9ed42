package kafkadata

import (
	"fmt"
	"path/filepath"

	"weir/broker/kafkadata/directory"
	"weir/broker/kafkadata/segments"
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
		return nil, fmt.Errorf("the data of Kafka: %w", err)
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
		starts, err := k.ReadOffsets(d.cfg.FS, directory.LogStarts)
		if err != nil {
			return nil, k.ExplainDenied(d.cfg.FS, err)
		}
		flushed, err := k.ReadOffsets(d.cfg.FS, directory.Flushed)
		if err != nil {
			return nil, k.ExplainDenied(d.cfg.FS, err)
		}
		for _, p := range k.Partitions {
			if was, twice := places[p]; twice {
				return nil, fmt.Errorf("%s and %s both have %s, and Kafka would not start with them: "+
					"move one of the two folders away", d.cfg.Dirs[was.dir].Directory.Path,
					k.Directory.Path, p.Folder())
			}
			at := place{dir: i, folder: filepath.Join(k.Directory.Path, p.Folder())}
			at.options = segments.Options{Start: starts[p], Flushed: -1, Clean: k.CleanlyStopped}
			if offset, ok := flushed[p]; ok {
				at.options.Flushed = offset
			}
			places[p] = at
		}
	}
	d.places = places
	return places, nil
}
