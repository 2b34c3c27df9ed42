package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"weir/broker"
	"weir/broker/datadir"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/sys/syserr"
	"weir/internal/text/remedy"
	"weir/membership/stream"
	"weir/wal"
	"weir/wal/vfs"
)

// addAdvice adds a remedy to the text of an error that comes from the operating system or from another node.
func addAdvice(err error) error {
	advice := ""
	_, isRejected := errors.AsType[*stream.Refused](err)
	switch {
	case errors.Is(err, wal.ErrLocked), errors.Is(err, vfs.ErrLocked):
		advice = "stop the broker or the recovery that uses it, or give each node its own volume or log.dirs"
	case syserr.IsAddressInUse(err):
		advice = "stop the process that uses the port, or configure another port"
	case isDiskFull(err):
		advice = "free space on that disk, or enlarge it"
	case syserr.IsReadOnly(err):
		advice = "mount a writable volume there, or change log.dirs"
	case errors.Is(err, broker.ErrEnds) && strings.Contains(err.Error(), "recover"): // these reasons name their remedies
	case isRejected, errors.Is(err, broker.ErrNotAdmitted), errors.Is(err, stream.ErrVersion):
		advice = "give all nodes the same version, cluster.id and cluster.key, and each its own node.id and advertised.listeners"
	}
	if advice == "" || remedy.Of(err) != nil {
		return syserr.ExplainDenied(err)
	}
	return remedy.With(fmt.Errorf("%w: %s", err, advice), remedy.FollowMessage)
}

func isDiskFull(err error) bool {
	return syserr.IsNoSpace(err) || strings.Contains(err.Error(), "no space left on device") // Raft does not wrap errors
}

// offerSetAside adds the set-aside cluster data to the error of a full disk. It lists each directory, because their
// parent can have the plan of an unfinished move.
func offerSetAside(err error, s *config.Static) error {
	if s == nil || !isDiskFull(err) {
		return err
	}
	paths, _ := datadir.Aside{FS: vfs.OS, Settings: s}.List() // the readable ones
	if len(paths) == 0 {
		return err
	}
	return remedy.With(fmt.Errorf("%w. There is set-aside cluster data in %s (docs/operate/lost-data.md)", err, strings.Join(paths, " and ")),
		remedy.Advice("Free space on that disk, or enlarge it. Then run docker compose up -d."),
		remedy.Run{When: "To DELETE the set-aside cluster data, with its records", Command: append([]string{"rm", "-r"}, paths...)})
}

// remediesOf returns at least one remedy for the error of a broker with these directories. An error that
// carries none gets those of its class. One of no class never gets a remedy that deletes data.
func remediesOf(err error, dirs []string) []remedy.Remedy {
	if own := remedy.Of(err); own != nil {
		return own
	}
	says := func(text string) bool { return strings.Contains(err.Error(), text) }
	_, wentBack := errors.AsType[*controller.RollbackError](err)
	isRejected := errors.Is(err, broker.ErrNotAdmitted) // other nodes send their reasons as text
	keep := remedy.Recover{When: "To keep this node's records, unless it is a copy of a live cluster's node"}
	switch {
	case wentBack && says("tiered storage"): // an empty node would find the same objects
		return []remedy.Remedy{keep}
	case wentBack, errors.Is(err, raft.ErrCorrupt):
		return []remedy.Remedy{keep, remedy.StartEmpty}
	case isRejected && says("different recoveries"):
		return []remedy.Remedy{keep, remedy.Empty{When: "If the other voters have elected a controller, and you do not need this node's data"}}
	case errors.Is(err, raft.ErrTooNew):
		return remedy.ForNewerData
	case errors.Is(err, raft.ErrForeign):
		return []remedy.Remedy{remedy.FollowMessage, remedy.StartEmpty}
	case says("initial.broker.registration.timeout.ms"):
		return []remedy.Remedy{remedy.Advice("Start the other nodes with docker compose up -d, and read their logs."),
			remedy.Advice(`If most voters are lost, see "Recover in Compose" in docs/operate/backup.md.`)}
	case !slices.ContainsFunc(dirs, says):
		return []remedy.Remedy{remedy.FollowMessage}
	case errors.Is(err, fs.ErrPermission) && says("chown"):
		return []remedy.Remedy{remedy.Run{When: "To give the files to this container's user", AsRoot: true,
			Command: append([]string{"chown", "-R", strconv.Itoa(os.Geteuid())}, dirs...)}}
	}
	return []remedy.Remedy{remedy.FollowMessage, remedy.Run{When: "To inspect or move files", Command: []string{"sh"}}}
}
