package testdisk

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// tree mirrors the real files below path, and knows which names and bytes are durable.
type tree struct {
	path    string
	root    *node
	pending []change // not durable yet, the oldest first
}

// maxPending bounds the memory for removed files. Older changes are written back, as by a kernel.
const maxPending = 512

// node is a file or directory, whatever its name.
type node struct {
	names, durable map[string]*node // nil for a file
	at             entry            // the current name; zero for the root and after a removal

	identity fs.FileInfo
	modified time.Time
	tracked  bool   // false while only others have written the file, which is then durable
	exposed  bool   // the current run may have a descriptor for writing
	safe     int64  // so many of the current bytes survive, unless the file reverts to before
	before   []byte // the synced content, if it has since been overwritten or truncated
	removed  []byte // the content at the removal
}

func newDir() *node { return &node{names: map[string]*node{}, durable: map[string]*node{}} }

func (n *node) isDir() bool { return n.names != nil }

// entry is a name in a directory.
type entry struct {
	dir  *node
	name string
}

func (e entry) node() *node {
	if e.dir == nil {
		return nil
	}
	return e.dir.names[e.name]
}

// change sets entries atomically. A nil node removes one.
type change []assignment

type assignment struct {
	entry
	to *node
}

func (a assignment) applyTo(names map[string]*node) {
	if a.to == nil {
		delete(names, a.name)
	} else {
		names[a.name] = a.to
	}
}

func (c change) commit() {
	for _, a := range c {
		a.applyTo(a.dir.durable)
	}
}

// joins adds the entries of c to set, if c has one of them or force is set, and reports that.
func (c change) joins(set map[entry]bool, force bool) bool {
	if !force && !slices.ContainsFunc(c, func(a assignment) bool { return set[a.entry] }) {
		return false
	}
	for _, a := range c {
		set[a.entry] = true
	}
	return true
}

// record notes a change that was made to the real files.
func (t *tree) record(c ...assignment) {
	for _, a := range c {
		if old := a.node(); old != nil {
			old.at = entry{}
		}
		if a.applyTo(a.dir.names); a.to != nil {
			a.to.at = a.entry
		}
	}
	t.pending = append(t.pending, c)
	if c[0].dir == t.root {
		t.syncDir(t.root)
	} else if len(t.pending) > maxPending {
		t.pending[0].commit()
		t.pending = slices.Delete(t.pending, 0, 1)
	}
}

func (t *tree) syncDir(dir *node) { t.commit(func(a assignment) bool { return a.dir == dir }) }

// commit makes the matching changes durable, and the earlier changes to the same names.
func (t *tree) commit(match func(assignment) bool) {
	needed := map[entry]bool{}
	var due []change
	for i, c := range slices.Backward(t.pending) {
		if c.joins(needed, slices.ContainsFunc(c, match)) {
			due, t.pending[i] = append(due, c), nil
		}
	}
	for _, c := range slices.Backward(due) {
		c.commit()
	}
	t.pending = slices.DeleteFunc(t.pending, func(c change) bool { return c == nil })
}

func (t *tree) commitEntry(e entry) { t.commit(func(a assignment) bool { return a.entry == e }) }

func (t *tree) pathOf(n *node) string {
	if n == t.root {
		return t.path
	}
	return filepath.Join(t.pathOf(n.at.dir), n.at.name)
}

// find returns the entry of a path, after it has adopted what others did to it. The entry is zero
// if its directory is missing or outside the tree.
func (t *tree) find(path string) entry {
	rest, ok := strings.CutPrefix(filepath.Clean(path), t.path+string(filepath.Separator))
	if !ok {
		return entry{}
	}
	e := entry{dir: t.root}
	for {
		var more bool
		if e.name, rest, more = strings.Cut(rest, string(filepath.Separator)); !more {
			t.adopt(e, path)
			return e
		}
		if e.node() == nil {
			t.adopt(e, filepath.Join(t.pathOf(e.dir), e.name))
		}
		if e.dir = e.node(); e.dir == nil || !e.dir.isDir() {
			return entry{}
		}
	}
}

// adopt makes an entry agree with the real file. A difference counts as durable.
func (t *tree) adopt(e entry, path string) {
	var n *node
	info, err := os.Lstat(path)
	switch old := e.node(); {
	case err != nil && old == nil:
		return
	case err != nil:
	case old != nil && (old.isDir() && info.IsDir() || os.SameFile(old.identity, info)):
		return
	case info.IsDir():
		n = newDir()
	default:
		n = &node{identity: info, modified: time.Now()}
	}
	t.record(assignment{e, n})
	t.commitEntry(e)
}

// adoptAll adopts everything below a directory.
func (t *tree) adoptAll(dir *node) error {
	path := t.pathOf(dir)
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	names := maps.Clone(dir.names)
	for _, e := range entries {
		names[e.Name()] = nil
	}
	for name := range names {
		t.adopt(entry{dir, name}, filepath.Join(path, name))
		if n := dir.names[name]; n != nil && n.isDir() {
			if err := t.adoptAll(n); err != nil {
				return err
			}
		}
	}
	return nil
}

// content returns the current bytes of a file.
func (t *tree) content(n *node) ([]byte, error) {
	for up := n; up != t.root; up = up.at.dir {
		if up == nil {
			return slices.Clone(n.removed), nil
		}
	}
	data, err := os.ReadFile(t.pathOf(n))
	if errors.Is(err, fs.ErrNotExist) && !n.tracked {
		return nil, nil // Raft is just removing an unfinished snapshot
	}
	return data, err
}

// beforeRemoval keeps the content of a file, which a power failure may bring back.
func (t *tree) beforeRemoval(n *node) (err error) {
	if n != nil && !n.isDir() {
		n.removed, err = t.content(n)
	}
	return err
}

// track must be called before a file is written. What others have written so far is durable.
func (t *tree) track(n *node) error {
	if n.exposed = true; n.tracked {
		return nil
	}
	info, err := os.Stat(t.pathOf(n))
	if err == nil {
		n.tracked, n.safe = true, info.Size()
	}
	return err
}

// beforeChange must be called before the bytes of a file from an offset on are changed.
func (t *tree) beforeChange(n *node, offset int64) error {
	if n.modified = time.Now(); offset >= n.safe || n.before != nil {
		return nil
	}
	data, err := t.content(n)
	n.before = data[:min(n.safe, int64(len(data)))]
	return err
}
