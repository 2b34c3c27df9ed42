package storage_test

import (
	"bytes"
	"encoding/binary"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tolerance is the worst that clients may see after damage to a kind of file.
type tolerance int

const (
	noErrors    tolerance = iota // other files have the same information
	readErrors                   // requests for the affected topic may fail
	mayNotStart                  // the node may reject the directory
	// A single node may reject the directory. In a cluster, it gets the metadata from the others.
	needsQuorum
)

// fileKinds classifies the files of a log directory. A file that matches no pattern fails the test.
// The patterns for partitions begin with a slash, and their kinds get the topic as a prefix.
var fileKinds = []struct {
	pattern   *regexp.Regexp
	kind      string
	tolerance tolerance
}{
	{regexp.MustCompile(`^\.lock$`), "lock", noErrors},
	{regexp.MustCompile(`^\.weir_running$`), "weir_running", noErrors},
	{regexp.MustCompile(`^\.weir_history$`), "weir_history", noErrors},
	{regexp.MustCompile(`^\.weir_probe$`), "weir_probe", noErrors}, // of a killed node of a cluster
	{regexp.MustCompile(`^\.kafka_cleanshutdown$`), "kafka_cleanshutdown", noErrors},
	{regexp.MustCompile(`^meta\.properties$`), "meta.properties", mayNotStart},
	{regexp.MustCompile(`^wal-checkpoint$`), "wal-checkpoint", noErrors},
	{regexp.MustCompile(`^scrub-checkpoint$`), "scrub-checkpoint", noErrors},
	{regexp.MustCompile(`^__cluster_metadata$`), "metadata directory", mayNotStart},
	{regexp.MustCompile(`^__cluster_metadata/log/\d{20}$`), "metadata segment", needsQuorum},
	{regexp.MustCompile(`^__cluster_metadata/snapshots/[\d-]+/meta\.json$`), "metadata snapshot header", needsQuorum},
	{regexp.MustCompile(`^__cluster_metadata/snapshots/[\d-]+/state\.bin$`), "metadata snapshot", needsQuorum},
	{regexp.MustCompile(`^__cluster_metadata/stable$`), "metadata stable", needsQuorum},
	{regexp.MustCompile(`^__cluster_metadata/stable\.spare$`), "metadata spare", noErrors},
	{regexp.MustCompile(`^__cluster_metadata/durable$`), "metadata durable", noErrors},
	{regexp.MustCompile(`^/$`), "directory", readErrors},
	{regexp.MustCompile(`^/wal/\d{20}$`), "segment", readErrors},
	{regexp.MustCompile(`^/\d{20}\.idx$`), "sidecar", noErrors},
	{regexp.MustCompile(`^/\d{20}\.snapshot$`), "snapshot", noErrors},
	{regexp.MustCompile(`^/\d{20}\.aborted$`), "aborted index", noErrors},
	{regexp.MustCompile(`^/\d{20}\.start$`), "start file", noErrors},
}

// damageTarget is a file or a directory of a node.
type damageTarget struct {
	name      string // the path
	kind      string
	topic     string // or ""
	tolerance tolerance
}

func classifyFile(name string) (damageTarget, bool) {
	target, subject := damageTarget{name: name}, name
	for _, topic := range matrixTopics {
		if strings.HasPrefix(name, topic+"-0.") {
			_, rest, _ := strings.Cut(name, "/")
			target.topic, target.kind, subject = topic, topic+" ", "/"+rest
		}
	}
	for _, k := range fileKinds {
		if k.pattern.MatchString(subject) {
			target.kind += k.kind
			target.tolerance = k.tolerance
			return target, true
		}
	}
	return target, false
}

// damageTargets returns each directory and segment of a node, and its newest file of other kinds.
func damageTargets(t *testing.T, tree fileTree) (targets []damageTarget) {
	byKind := map[string][]damageTarget{}
	for _, file := range tree.names() {
		top, _, _ := strings.Cut(file, "/")
		for _, name := range []string{top, file} {
			target, ok := classifyFile(name)
			if !ok {
				t.Fatalf("%s is a new kind of file: add it to fileKinds", name)
			}
			if target.topic != lateTopic && !slices.Contains(byKind[target.kind], target) {
				byKind[target.kind] = append(byKind[target.kind], target)
			}
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		all := byKind[kind]
		if !strings.HasSuffix(kind, "segment") {
			targets = append(targets, all[len(all)-1])
			continue
		}
		for i, target := range all {
			switch i {
			case len(all) - 1:
				target.kind += " tail"
			case 0:
				target.kind += " first"
			case len(all) / 2:
				target.kind += " middle"
			default:
				continue
			}
			targets = append(targets, target)
		}
	}
	return targets
}

// damageFunc returns the files that replace a target. ok is false if it does not apply to it.
type damageFunc func(target damageTarget, tree fileTree, history []fileTree) (files fileTree, ok bool)

var damages = []struct {
	name  string
	apply damageFunc
}{
	{"flipped first bit", flipBit(func(size int) int { return 0 })},
	{"flipped middle bit", flipBit(func(size int) int { return size / 2 })},
	{"flipped late bit", flipBit(func(size int) int { return max(0, size-4) })},
	// No CRC covers these two fields of a batch.
	{"flipped offset bit", flipHeaderBit(6)},
	{"flipped epoch bit", flipHeaderBit(14)},
	{"zeroed block", changeBytes(func(target damageTarget, data []byte) []byte {
		const block = 4096
		from := len(data) / 2 / block * block
		clear(data[from:min(from+block, len(data))])
		return data
	})},
	// A segment is cut between two entries, where the rest is still valid.
	{"truncated", changeBytes(func(target damageTarget, data []byte) []byte {
		if strings.Contains(target.kind, "segment") {
			return data[:entryBoundary(data, len(data)/2)]
		}
		return data[:len(data)/2]
	})},
	{"missing", func(damageTarget, fileTree, []fileTree) (fileTree, bool) { return nil, true }},
	{"older copy", olderCopy},
}

func flipBit(position func(size int) int) damageFunc {
	return changeBytes(func(_ damageTarget, data []byte) []byte {
		data[position(len(data))] ^= 1
		return data
	})
}

// flipHeaderBit changes a byte in the header of the middle batch of a partition's segment.
func flipHeaderBit(position int) damageFunc {
	return changeBytes(func(target damageTarget, data []byte) []byte {
		if target.topic == "" || path.Base(path.Dir(target.name)) != "wal" {
			return nil
		}
		_, batches := batchesOf(data)
		data[batches[len(batches)/2]+position] ^= 1
		return data
	})
}

// entryBoundary returns the last position up to limit at which an entry of a segment begins.
func entryBoundary(segment []byte, limit int) (at int) {
	for {
		size, n := binary.Uvarint(segment[at:])
		next := at + n + int(size)
		if next > limit || size == 0 {
			return at
		}
		at = next
	}
}

// changeBytes returns a damage that applies to files with contents, unless change returns nil.
func changeBytes(change func(damageTarget, []byte) []byte) damageFunc {
	return func(target damageTarget, tree fileTree, _ []fileTree) (fileTree, bool) {
		data := tree[target.name]
		if len(data) == 0 {
			return nil, false
		}
		changed := change(target, slices.Clone(data))
		return fileTree{target.name: changed}, changed != nil && !bytes.Equal(changed, data)
	}
}

// olderCopy returns the latest earlier version of a target. For a file that is replaced under a new
// name, that is its predecessor.
func olderCopy(target damageTarget, tree fileTree, history []fileTree) (fileTree, bool) {
	for _, earlier := range slices.Backward(history) {
		if files := earlier.below(target.name); len(files) > 0 && !files.equal(tree.below(target.name)) {
			return files, true
		}
	}
	for _, earlier := range slices.Backward(history) {
		for _, name := range earlier.names() {
			_, exists := tree[name]
			if old, _ := classifyFile(name); old.kind == target.kind && !exists {
				return earlier.below(name), true
			}
		}
	}
	return nil, false
}
