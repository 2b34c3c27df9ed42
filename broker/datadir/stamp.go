package datadir

import (
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/broker/internal/cluster/lineage"
	"weir/controller"
	"weir/internal/text/remedy"
	"weir/wal/vfs"
)

// A directory's stamp is the origin of its cluster, as an additional key in meta.properties that earlier releases
// ignore. It tells apart clusters with the same id. Invariants:
//
//  1. A stamp is a committed origin, of metadata that has the directory's mark.
//  2. A missing, damaged or zero stamp conflicts with nothing.
//  3. Stamps are compared only with each other. Against the metadata, the marks decide, because a recovery can change
//     the origin and leave the stamps, also in an earlier release.
//  4. All outdated stamps are removed before the first new one is written, so an interruption causes no conflict.
const (
	originKey   = "weir.origin"
	stampFormat = "%x-%d"
)

func parseStamp(value string) (o controller.Origin) {
	if _, err := fmt.Sscanf(value, stampFormat, &o.ID, &o.CreatedMs); err != nil || stampLine(o) != originKey+"="+value+"\n" {
		return controller.Origin{}
	}
	return o
}

func stampLine(o controller.Origin) string {
	if o.ID == 0 {
		return ""
	}
	text := fmt.Appendf(nil, stampFormat, o.ID, o.CreatedMs)
	return fmt.Sprintf("%s=%s-%08x\n", originKey, text, crc32.Checksum(text, castagnoli))
}

type stamp struct {
	lineage.Cluster
	dir string
}

type stamps []stamp

// readStamps returns the stamps of the directories that have one, in their order.
func readStamps(files vfs.FS, dirs []string) (found stamps) {
	for _, dir := range dirs {
		if o, _, err := readOwner(files, dir); err == nil && o.Origin.ID != 0 { // any error: opening the directory reports it
			found = append(found, stamp{lineage.Cluster{ID: o.ClusterID, Origin: o.Origin}, dir})
		}
	}
	return found
}

// clusters returns the first stamp with each origin.
func (all stamps) clusters() (first stamps) {
	for _, s := range all {
		if !slices.ContainsFunc(first, func(other stamp) bool { return other.Origin == s.Origin }) {
			first = append(first, s)
		}
	}
	return first
}

// check returns an error if the directories belong to several clusters.
func (all stamps) check() error {
	if len(all.clusters()) < 2 {
		return nil
	}
	var owners []string
	for _, s := range all {
		owners = append(owners, fmt.Sprintf("%s to %s (bootstrapped %s)", s.dir, s.Key(),
			time.UnixMilli(s.Origin.CreatedMs).UTC().Format(time.RFC3339)))
	}
	return remedy.With(fmt.Errorf("this node's directories belong to different clusters: %s. Nothing was changed. Stop the node, and "+
		"mount the volumes of one cluster. Or replace each directory of the other cluster, in log.dirs or metadata.log.dir, with its "+
		"subdirectory %s/TIME-CLUSTER for the cluster that you keep, or else with an empty one. To keep the records of both, "+
		`run "weir cluster recover --restore --adopt TOPIC" (docs/operate/lost-data.md)`,
		strings.Join(owners, ", "), asideName), remedy.FollowMessage)
}

// stamp gives the open directories an origin. If that fails, as on a full disk, the next start tries again.
func (d *Dirs) stamp(origin controller.Origin) {
	for _, next := range []controller.Origin{{}, origin} {
		for _, x := range d.all {
			o, ok, _ := readOwner(d.cfg.FS, x.path) // any error: see invariant 2
			if !ok || o.Origin == origin || o.Origin == next {
				continue
			}
			err := x.err
			if err == nil {
				if err = writeStamp(d.cfg.FS, x.path, next); err != nil {
					d.cfg.Log.Warn("cannot record the cluster's origin; the next start tries again", "dir", x.path, "error", err.Error())
				}
			}
			if err != nil && next.ID == 0 {
				return
			}
		}
	}
}

// AwaitStamps waits for the stamps that KeepMarks is writing, so that a directory has its stamp before a client's
// records. A hung disk delays it by a second.
func (d *Dirs) AwaitStamps() {
	if d.isStamping.Load() {
		select {
		case <-d.stamped:
		case <-time.After(time.Second):
		}
	}
}

// writeStamp keeps the other lines, which Kafka's tools or an operator may have written.
func writeStamp(files vfs.FS, dir string, origin controller.Origin) error {
	name := filepath.Join(dir, ownerName)
	old, err := vfs.ReadFile(files, name)
	if err != nil {
		return err
	}
	var text []byte
	for line := range strings.Lines(string(old)) {
		if !strings.HasPrefix(line, originKey+"=") {
			text = append(append(text, strings.TrimSuffix(line, "\n")...), '\n')
		}
	}
	return vfs.ReplaceFile(files, name, append(text, stampLine(origin)...), 0o644)
}
