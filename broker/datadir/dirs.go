package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/config"
	"weir/internal/sys/direntry"
	"weir/internal/text/remedy"
	"weir/protocol"
	"weir/wal"
	"weir/wal/vfs"
)

// metadataName is the directory, below metadata.log.dir, that holds the metadata.
const metadataName = direntry.Metadata

// Config has the settings and dependencies of Inspect.
type Config struct {
	Settings *config.Static
	FS       vfs.FS
	NewID    func() protocol.UUID
	// HasSeeds reports whether the settings name other nodes, from which this node can get lost
	// metadata.
	HasSeeds func() bool
	// Recovers accepts directories with different origins, whose logs a recovery can adopt.
	Recovers bool
	// ChangesCluster accepts directories with any cluster ids, as an interrupted Recovered leaves them.
	ChangesCluster bool
	Log            *slog.Logger
	WALLog         *slog.Logger
}

// Dirs are the directories of one broker.
type Dirs struct {
	cfg        Config
	clusterID  string
	nodeID     int32
	all        []*dir // log.dirs in order, then metadata.log.dir if it is a different directory
	numLogDirs int    // how many of them are log.dirs
	metadata   *dir
	lostDisk   bool
	isStamping atomic.Bool
	stamped    chan struct{} // closed when that has ended
}

type dir struct {
	path string // has Weir's data
	// top is the directory in the settings: path itself, or a directory above it.
	top         string
	kafka       *directory.Directory // what Kafka has in top, or nil
	topLock     io.Closer
	id          protocol.UUID
	isUnclaimed bool      // the directory has no meta.properties yet
	isNew       bool      // it had none at the start
	lock        io.Closer // of a directory for metadata only; package wal locks the others
	err         error     // why the directory is offline since the start
}

// Inspect reads to which node and cluster the directories belong. It changes nothing. If the
// directories contain no ids, the ids in the settings apply.
func Inspect(c Config) (*Dirs, error) {
	d := &Dirs{cfg: c, clusterID: c.Settings.ClusterID(), nodeID: c.Settings.NodeID(), stamped: make(chan struct{})}
	for _, path := range c.Settings.LogDirs() {
		if d.find(path) != nil {
			return nil, remedy.With(fmt.Errorf("log.dirs lists %s twice: list it once", filepath.Clean(path)), remedy.FollowMessage)
		}
		d.all = append(d.all, newDir(path))
	}
	d.numLogDirs = len(d.all)
	if d.metadata = d.find(c.Settings.MetadataLogDir()); d.metadata == nil {
		d.metadata = newDir(c.Settings.MetadataLogDir())
		d.all = append(d.all, d.metadata)
	}
	if err := d.findKafka(); err != nil {
		return nil, err
	}
	var paths []string
	for _, x := range d.all {
		if err := d.checkOwner(x); err != nil {
			return nil, err
		}
		paths = append(paths, x.path)
	}
	if err := readStamps(c.FS, paths).check(); err != nil && !c.Recovers {
		return d, err
	}
	return d, d.checkTogether()
}

// Locate returns the node id and the MetadataPath of a node that may be unable to start. The id is -1 if it has none yet.
func Locate(s *config.Static) (nodeID int32, metadataPath string) {
	d, _ := Inspect(Config{Settings: s, FS: vfs.OS, Log: slog.New(slog.DiscardHandler),
		NewID: func() protocol.UUID { return protocol.UUID{} }, HasSeeds: func() bool { return true }})
	if d == nil {
		return s.NodeID(), filepath.Join(s.MetadataLogDir(), metadataName)
	}
	if !d.Settings().IsSet("node.id") {
		return -1, d.MetadataPath()
	}
	return d.nodeID, d.MetadataPath()
}

func newDir(path string) *dir {
	path = filepath.Clean(path)
	return &dir{path: path, top: path}
}

func (d *Dirs) find(path string) *dir {
	for _, x := range d.all {
		if x.path == filepath.Clean(path) {
			return x
		}
	}
	return nil
}

// checkOwner reads the owner of a directory. The first directory with a cluster id decides the
// cluster for all directories.
func (d *Dirs) checkOwner(x *dir) error {
	o, ok, err := readOwner(d.cfg.FS, x.path)
	if err != nil {
		x.err = err
		return nil
	}
	if !ok {
		x.isUnclaimed, x.isNew = true, x.kafka == nil
		x.id = d.cfg.NewID()
		if x.kafka == nil {
			return nil
		}
		o = owner{
			ClusterID:   cmp.Or(x.kafka.Owner.ClusterID, d.clusterID),
			NodeID:      x.kafka.Owner.NodeID,
			DirectoryID: x.id,
		}
	}
	if !d.cfg.Settings.IsSet("node.id") { // the cluster gave the node its id
		d.cfg.Settings = d.cfg.Settings.WithNodeID(o.NodeID, ownerName)
		d.nodeID = o.NodeID
	}
	if d.cfg.ChangesCluster {
		if x.kafka != nil {
			return fmt.Errorf("%s has Kafka's files, whose cluster id cannot change: remove them first (docs/operate/kafka-data.md)", x.top)
		}
		d.clusterID = ""
	}
	if err := o.check(x.top, d.clusterID, d.nodeID); err != nil {
		return err
	}
	d.clusterID = o.ClusterID
	x.id = o.DirectoryID
	return nil
}

// checkTogether returns an error if the directories do not belong together. For example, a broker
// with logs but without their metadata would found a new cluster, and delete all logs because their
// topics do not exist. If the settings name other nodes, this is not an error, because the broker
// gets the metadata from them.
func (d *Dirs) checkTogether() error {
	for i, x := range d.all {
		for _, other := range d.all[:i] {
			if !x.isUnclaimed && x.err == nil && x.id == other.id {
				return remedy.With(fmt.Errorf("log directories %s and %s have the same directory.id: one is "+
					"a copy of the other; remove the copy from log.dirs", other.path, x.path), remedy.FollowMessage)
			}
		}
	}
	switch found, err := findMetadata(d.cfg.FS, d.metadata.path); {
	case d.metadata.err != nil && !errors.Is(err, fs.ErrPermission):
		return nil // opening the directory reports it
	case found || err != nil:
		return err
	}
	// This node would bootstrap a cluster, or join as a new one. What it may not read could be the data
	// of the old one. A directory with another error is broken, and goes offline when it is opened.
	for _, x := range d.all {
		found, err := findMetadata(d.cfg.FS, x.path)
		if errors.Is(err, fs.ErrPermission) {
			return err
		}
		if found {
			return remedy.With(fmt.Errorf("metadata.log.dir is %s, but the metadata is in %s: set "+
				"metadata.log.dir=%s", d.metadata.path, x.path, x.path),
				remedy.Set{When: "To keep the data", Key: "metadata.log.dir", Value: x.top})
		}
	}
	for _, x := range d.all {
		entries, err := d.cfg.FS.ReadDir(x.path)
		if errors.Is(err, fs.ErrPermission) {
			return err
		}
		if !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return replica.IsLog(e.Name()) }) {
			continue
		}
		if d.clusterID != "" && d.cfg.HasSeeds() {
			d.lostDisk = true
			return nil
		}
		return remedy.With(fmt.Errorf("metadata.log.dir %s contains no metadata, but log directory %s contains a "+
			"cluster's logs: restore the metadata, set cluster.join to another node of the cluster, run "+
			`"weir cluster recover", or remove the logs`,
			d.metadata.path, x.path),
			remedy.Advice("If the metadata is on another volume, stop this node, and mount that again."),
			remedy.Recover{When: "To keep the records of the topics that you add to WEIR_RECOVER as --adopt TOPIC"}, remedy.StartEmpty)
	}
	return nil
}

// HasMetadata is HoldsMetadata for metadata.log.dir. A directory that has failed cannot be opened, so
// it need not count as one with metadata.
func (d *Dirs) HasMetadata() bool {
	found, err := findMetadata(d.cfg.FS, d.metadata.path)
	return found || err != nil && d.metadata.err == nil
}

// HoldsMetadata reports whether a directory holds the metadata of a cluster, or may do so because it
// cannot be read. Opening the metadata then reports the error, instead of a new cluster replacing it.
func HoldsMetadata(files vfs.FS, path string) bool {
	found, err := findMetadata(files, path)
	return found || err != nil
}

// findMetadata looks for an entry or a snapshot. Files without either may be left from a crash during
// the bootstrap of a cluster.
func findMetadata(files vfs.FS, path string) (bool, error) {
	for _, sub := range []string{"log", "snapshots"} {
		entries, err := files.ReadDir(filepath.Join(path, metadataName, sub))
		for _, e := range entries {
			info, failed := e.Info()
			if failed == nil && (e.IsDir() || info.Size() > 0) {
				return true, nil
			}
			if !errors.Is(failed, fs.ErrNotExist) {
				err = cmp.Or(err, failed)
			}
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, fmt.Errorf("cannot read the cluster's metadata: %w", err)
		}
	}
	return false, nil
}

// CheckUsed returns an error if the broker has never run with one of the directories.
func (d *Dirs) CheckUsed() error {
	for _, x := range d.all {
		if x.isUnclaimed {
			return fmt.Errorf("log directory %s has no data of this broker: mount its disk, or remove it "+
				"from log.dirs", x.top)
		}
	}
	return nil
}

// LostDisk reports whether there are logs of a cluster, but not its metadata. Such a node must not
// found a cluster.
func (d *Dirs) LostDisk() bool { return d.lostDisk }

// ClusterID returns the id of the cluster that the directories belong to, or "" if it is not known
// yet.
func (d *Dirs) ClusterID() string { return d.clusterID }

// Settings returns the broker's settings, with the node id from the directories.
func (d *Dirs) Settings() *config.Static { return d.cfg.Settings }

// MetadataDir returns metadata.log.dir.
func (d *Dirs) MetadataDir() string { return d.metadata.path }

// MetadataPath returns the directory that holds the metadata, below MetadataDir.
func (d *Dirs) MetadataPath() string { return filepath.Join(d.metadata.path, metadataName) }

// MetadataID returns the id of MetadataDir.
func (d *Dirs) MetadataID() protocol.UUID { return d.metadata.id }

// Logs returns the directories of log.dirs for the replica manager.
func (d *Dirs) Logs() []replica.DirConfig {
	var out []replica.DirConfig
	for _, x := range d.all[:d.numLogDirs] {
		out = append(out, replica.DirConfig{Path: x.path, ID: x.id})
	}
	return out
}

// SetOwner sets the node and the cluster for directories without an owner. These are claimed when
// they are opened. If the cluster has no id at that time, Claim claims them later.
func (d *Dirs) SetOwner(clusterID string, nodeID int32) { d.clusterID, d.nodeID = clusterID, nodeID }

// OpenStore opens and locks a log directory. It is the function for replica.Config.OpenStore.
func (d *Dirs) OpenStore(c replica.DirConfig, o wal.Options) (replica.Store, error) {
	x := d.find(c.Path)
	if x.err != nil {
		return nil, x.err
	}
	o.Logger = d.cfg.WALLog
	s, err := d.openLogs(x, c, o)
	if err != nil {
		x.err = errors.Join(x.explainUnwritable(err), x.unlockTop())
		return nil, x.err
	}
	return s, nil
}

func (d *Dirs) openLogs(x *dir, c replica.DirConfig, o wal.Options) (replica.Store, error) {
	if err := d.lockTop(x); err != nil {
		return nil, err
	}
	s, err := replica.OpenWAL(c, o)
	if err != nil {
		return nil, err
	}
	d.shareWithKafka(x, filepath.Dir(x.path))
	if err := d.claim(x); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// OpenMetadata opens and locks metadata.log.dir, unless log.dirs contains it.
func (d *Dirs) OpenMetadata() error {
	if len(d.all) == d.numLogDirs {
		return nil
	}
	if err := d.openMetadata(); err != nil {
		return fmt.Errorf("metadata directory %s: %w", d.metadata.path, err)
	}
	return nil
}

func (d *Dirs) openMetadata() error {
	x := d.metadata
	if x.err != nil {
		return x.err
	}
	if err := d.lockTop(x); err != nil {
		return err
	}
	if err := d.cfg.FS.MkdirAll(x.path, 0o755); err != nil {
		var failed *fs.PathError
		if errors.As(err, &failed) {
			err = failed.Err
		}
		return err
	}
	d.shareWithKafka(x, filepath.Dir(x.path))
	var err error
	if x.lock, err = d.cfg.FS.Lock(filepath.Join(x.path, direntry.Lock)); err != nil {
		return err
	}
	return d.claim(x)
}

// CheckMetadata returns an error if metadata.log.dir is one of log.dirs and could not be opened.
func (d *Dirs) CheckMetadata() error {
	if err := d.metadata.err; err != nil {
		return fmt.Errorf("metadata directory %s: %w", d.metadata.path, err)
	}
	return nil
}

// Claim claims the directories that could not be claimed before the cluster had an id.
func (d *Dirs) Claim() error {
	for _, x := range d.all {
		if x.err != nil {
			continue
		}
		if err := d.claim(x); err != nil {
			return fmt.Errorf("log directory %s: %w", x.path, err)
		}
	}
	return nil
}

// claim writes meta.properties into a locked directory that has none. Another broker may have done
// so before this one had the lock.
func (d *Dirs) claim(x *dir) error {
	if !x.isUnclaimed || d.clusterID == "" {
		return nil
	}
	if _, ok, err := readOwner(d.cfg.FS, x.path); ok || err != nil {
		return errors.New("another broker has just claimed it")
	}
	x.isUnclaimed = false
	return writeOwner(d.cfg.FS, x.path, owner{
		ClusterID:   d.clusterID,
		NodeID:      d.nodeID,
		DirectoryID: x.id,
	})
}

// IDs returns the ids of the online and the offline log directories. A full directory counts as
// online, because it recovers by itself. While other brokers can lead, callers report those that
// FullIDs returns as offline.
func (d *Dirs) IDs(dirs []partition.DirInfo) (online, offline [][16]byte) {
	for _, info := range dirs {
		switch x := d.find(info.Path); {
		case x == nil:
		case info.Code == protocol.None || info.Full:
			online = append(online, x.id)
		default:
			offline = append(offline, x.id)
		}
	}
	return online, offline
}

// FullIDs returns the ids of the directories without free space, or nil if all are full.
func (d *Dirs) FullIDs(dirs []partition.DirInfo) (full [][16]byte) {
	for _, info := range dirs {
		if x := d.find(info.Path); x != nil && info.Full {
			full = append(full, x.id)
		}
	}
	if len(full) == len(dirs) {
		return nil
	}
	return full
}

// CheckFailed returns an error if the broker must stop, because directories have failed. As in
// Kafka, the broker stops when the metadata directory or the last log directory has failed. A full
// disk is not a failure, because space can be freed.
func (d *Dirs) CheckFailed(dirs []partition.DirInfo) error {
	left := 0
	for _, info := range dirs {
		switch lost := info.Code != protocol.None && !info.Full; {
		case !lost:
			left++
		case filepath.Clean(info.Path) == d.metadata.path:
			return fmt.Errorf("metadata directory %s failed", d.metadata.path)
		}
	}
	if left < len(dirs) {
		d.forgetRunning(dirs)
	}
	if left == 0 {
		return errors.New("all log directories failed")
	}
	return nil
}

// Close unlocks the directories that package wal does not lock: metadata.log.dir, unless log.dirs
// contains it, and those that Kafka uses, too.
func (d *Dirs) Close() error {
	var errs []error
	if d.metadata.lock != nil {
		errs = append(errs, d.metadata.lock.Close())
	}
	for _, x := range d.all {
		errs = append(errs, x.unlockTop())
	}
	return errors.Join(errs...)
}
