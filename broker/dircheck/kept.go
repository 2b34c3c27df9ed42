package dircheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"weir/broker/datadir"
	"weir/broker/internal/remote/tier"
	"weir/broker/internal/remote/tier/folder"
	"weir/broker/internal/remote/tier/s3"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/sys/direntry"
	"weir/wal"
	"weir/wal/vfs"
)

// listKept lists the kept data in the directory, except for the cut tails inside of logs.
func (r *Report) listKept() {
	for _, e := range r.readDir(r.path) {
		path := filepath.Join(r.path, e.Name())
		switch direntry.KindOf(e) {
		case direntry.StrayLog:
			isRead := r.addKept(path, kindStrayLog).Bytes != nil
			r.keepsStrayLogs = r.keepsStrayLogs || !isRead
		case direntry.CutTail:
			r.addKept(path, kindCutTail)
		case direntry.SetAsideData:
			for _, cluster := range r.readDir(path) {
				if cluster.IsDir() {
					r.addKept(filepath.Join(path, cluster.Name()), kindSetAside)
				}
			}
		}
	}
	if s := r.addKept(raft.StrayPath(datadir.MetadataPath(r.path)), kindQuarantined); s.Bytes != nil && *s.Bytes == 0 {
		r.Strays = r.Strays[:len(r.Strays)-1] // it is empty or absent
	}
}

func (r *Report) readDir(path string) []fs.DirEntry {
	entries, err := os.ReadDir(path)
	if err != nil {
		r.addError(path, err)
		if filepath.Base(path) == direntry.SetAside {
			r.Strays = append(r.Strays, Stray{Path: path, Kind: kindSetAside})
		}
	}
	return entries
}

func (r *Report) addKept(path, kind string) Stray {
	s := Stray{Path: path, Kind: kind}
	if size, err := wal.TreeSize(vfs.ReadOnly, path); err != nil {
		r.addError(path, err)
	} else {
		s.Bytes = &size
	}
	r.Strays = append(r.Strays, s)
	return s
}

// mayBeDamage is false for the errors of other clusters' data and of tiered storage.
func (r *Report) mayBeDamage(err Note) bool {
	return err.Path != inTieredStorage && !strings.HasPrefix(err.Path, filepath.Join(r.path, direntry.SetAside))
}

// ListAbandoned adds the cluster's abandoned objects to the reports that have metadata. s has the broker's
// configs, or is nil.
func ListAbandoned(reports []*Report, s *config.Static) {
	hasMetadata := false
	for _, r := range reports {
		if r.image != nil {
			hasMetadata = true
			r.listAbandoned(s)
		}
	}
	if s != nil && !hasMetadata && len(reports) > 0 {
		reports[0].addUnlisted("not listed without intact metadata: check metadata.log.dir too")
	}
}

const inTieredStorage = "tiered storage"

func (r *Report) addUnlisted(why string) {
	r.Strays = append(r.Strays, Stray{Path: inTieredStorage, Kind: kindAbandoned, Remark: why})
}

func (r *Report) listAbandoned(s *config.Static) {
	isTiered, hasLoss := tieredHistory(r.image)
	switch {
	case r.image.RecoveryTerm() == 0 && !hasLoss:
	case s != nil && s.Bool("remote.log.storage.system.enable"):
		if err := r.readStore(s); err != nil {
			r.addUnlisted("not all could be listed")
			r.addError(inTieredStorage, fmt.Errorf("cannot list the abandoned objects: %w", err))
		}
	case isTiered:
		r.addUnlisted("a recovery may have left some: to list them, pass the broker's tiered storage configs with --config")
	}
}

// tieredHistory reports whether there are tiered topics, and whether one has continued without its data.
func tieredHistory(img *controller.Image) (isTiered, hasLoss bool) {
	for t := range img.Topics() {
		if !tier.IsTiered(img, t) {
			continue
		}
		isTiered = true
		for n := range t.Partitions {
			hasLoss = hasLoss || len(img.Losses(controller.PartitionID{Topic: t.ID, Partition: int32(n)})) > 0
		}
	}
	return isTiered, hasLoss
}

func (r *Report) readStore(s *config.Static) error {
	o, err := tier.ReadOptions(s)
	if err != nil {
		return err
	}
	list := func(b tier.Bucket) error {
		return tier.ListAbandoned(s, o, b, r.image, func(prefix string, size *int64, remark string) {
			r.Strays = append(r.Strays, Stray{prefix, kindAbandoned, size, remark})
		})
	}
	if o.Folder == "" {
		b, err := s3.Open(context.Background(), o.Storage, o.StoragePrefix)
		if err != nil {
			return err
		}
		return list(b)
	}
	b, err := folder.OpenExisting(o.Folder)
	if err != nil {
		return err
	}
	return errors.Join(list(b), b.Close())
}
