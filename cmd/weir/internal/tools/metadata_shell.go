package tools

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/cmd/weir/internal/container"
	"weir/cmd/weir/internal/tools/flags"
	"weir/controller/raft"
	"weir/internal/sys/direntry"
)

// runMetadataShell has only the command with which launchers count a cluster's brokers. Kafka has moved
// /brokers to /image/cluster/brokers.
func runMetadataShell(_ context.Context, args []string, s Streams) int {
	p := flags.NewParser("kafka-metadata-shell", "Lists the registered brokers with the command ls /brokers.")
	snapshot := p.Option("--snapshot", "-s").Required().Help("The path that Kafka's metadata log would have: " +
		"DIRECTORY/__cluster_metadata-0/00000000000000000000.log. Weir's current metadata in DIRECTORY is read instead.")
	n := 0 // of arguments before the command
	for n < len(args) && (strings.HasPrefix(args[n], "-") || n > 0 && slices.Contains([]string{"--snapshot", "-s"}, args[n-1])) {
		n++
	}
	if code, done := p.Run(args[:n], s.Out, s.Err); done {
		return code
	}
	if words := args[n:]; len(words) != 2 || words[0] != "ls" ||
		!slices.Contains([]string{"/brokers", "/image/cluster/brokers"}, path.Join("/", words[1])) {
		return s.misuse(fmt.Errorf("cannot run %q: Weir supports only the command ls /brokers. For other metadata, "+
			"use kafka-metadata-quorum, kafka-topics or kafka-configs", strings.Join(words, " ")))
	}
	dir, err := metadataInsteadOf(snapshot.Text())
	if err != nil {
		return s.misuse(err)
	}
	img, err := raft.ReadImage(dir)
	if err != nil {
		return s.misuse(fmt.Errorf("cannot read the metadata in %s: %w. If its node is running, try again", dir, err))
	}
	var ids []string
	for _, b := range img.Brokers() {
		ids = append(ids, strconv.Itoa(int(b.ID)))
	}
	for _, id := range slices.Sorted(slices.Values(ids)) {
		fmt.Fprintln(s.Out, id)
	}
	return 0
}

// metadataInsteadOf returns the directory with Weir's metadata for a segment of Kafka's metadata log. The image's
// default data directory is not the one that Kafka's images use, so there a missing file stands for the container's broker.
func metadataInsteadOf(segment string) (string, error) {
	if filepath.Base(filepath.Dir(segment)) != direntry.Metadata+"-0" || filepath.Ext(segment) != ".log" {
		return "", fmt.Errorf("cannot read %s: Weir has no snapshots in Kafka's format. Specify "+
			"DIRECTORY/__cluster_metadata-0/00000000000000000000.log, with a node's data directory", segment)
	}
	dirs := []string{filepath.Dir(filepath.Dir(segment))}
	if _, err := os.Stat(segment); errors.Is(err, fs.ErrNotExist) {
		if own := container.MetadataDir(os.Environ()); own != "" {
			dirs = append(dirs, own)
		}
	}
	for _, dir := range dirs {
		for _, pattern := range []string{direntry.Metadata, direntry.Metadata + "-*/" + direntry.Metadata} { // or beside Kafka's data
			if found, _ := fs.Glob(os.DirFS(dir), pattern); len(found) > 0 { // the patterns are valid
				return filepath.Join(dir, found[0]), nil
			}
		}
	}
	return "", fmt.Errorf("there is no metadata of Weir in %s: start the node, or specify its data directory",
		strings.Join(dirs, " or "))
}
