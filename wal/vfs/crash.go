package vfs

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// tracker records what is durable: the number of synced bytes of each file, and the names in each
// directory. Files are identified by inode, so that renames do not matter.
type tracker struct {
	shadow string

	mu    sync.Mutex
	sizes map[uint64]int64 // synced bytes of each file, by inode
	fresh map[string]bool  // names that were created since the last sync of their directory
	// Names that were removed or replaced since then, and where the old file is kept.
	buried map[string]string
	// New names of files and directories that were renamed since then, and their old names.
	moved   map[string]string
	counter int
}

func (t *tracker) init(shadow string) {
	t.shadow = shadow
	t.sizes = map[uint64]int64{}
	t.fresh = map[string]bool{}
	t.buried = map[string]string{}
	t.moved = map[string]string{}
}

// create records a new name. make creates the file or directory, if it does not exist.
func (t *tracker) create(name string, make func() error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, missing := os.Lstat(name)
	if err := make(); err != nil || missing == nil {
		return err
	}
	t.fresh[name] = true
	if info, err := os.Lstat(name); err == nil {
		delete(t.sizes, inode(info)) // the inode may have belonged to a deleted file
	}
	return nil
}

func (t *tracker) truncated(name string, size int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if info, err := os.Lstat(name); err == nil {
		if old, ok := t.sizes[inode(info)]; ok {
			t.sizes[inode(info)] = min(old, size)
		}
	}
}

func (t *tracker) synced(info fs.FileInfo) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sizes[inode(info)] = info.Size()
}

func (t *tracker) keepRemoved(name string) {
	if t.shadow == "" {
		return
	}
	info, err := os.Lstat(name)
	if _, moved := t.moved[name]; err != nil || !info.Mode().IsRegular() || t.fresh[name] || moved {
		// The name is not durable. An earlier file with this name may be kept already.
		return
	}
	t.counter++
	to := filepath.Join(t.shadow, fmt.Sprint(t.counter))
	if os.Link(name, to) == nil {
		t.buried[name] = to
	}
}

func (t *tracker) removed(name string, remove func() error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keepRemoved(name)
	err := remove()
	if err == nil {
		delete(t.fresh, name)
		delete(t.moved, name)
	}
	return err
}

func (t *tracker) renamed(from, to string, rename func() error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keepRemoved(to)
	if err := rename(); err != nil {
		return err
	}
	for name := range t.fresh {
		if moved, ok := renamedPath(name, from, to); ok {
			delete(t.fresh, name)
			t.fresh[moved] = true
		}
	}
	info, err := os.Lstat(to)
	switch {
	case err == nil && info.Mode().IsRegular():
		delete(t.fresh, to)
		t.moved[to] = from
	// The directory is durable, so after a crash it has one of the two names.
	case err == nil && info.IsDir() && !t.fresh[to]:
		t.moved[to] = from
	default:
		t.fresh[to] = true
	}
	return nil
}

func renamedPath(name, from, to string) (string, bool) {
	if name == from {
		return to, true
	}
	if rest, ok := strings.CutPrefix(name, from+"/"); ok {
		return to + "/" + rest, true
	}
	return "", false
}

func (t *tracker) syncedDir(dir string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name := range t.fresh {
		if filepath.Dir(name) == dir {
			delete(t.fresh, name)
		}
	}
	for name := range t.moved {
		if filepath.Dir(name) == dir {
			delete(t.moved, name)
		}
	}
	for name, kept := range t.buried {
		if filepath.Dir(name) == dir {
			os.Remove(kept)
			delete(t.buried, name)
		}
	}
}

// Settle marks everything below root as durable, like a machine that has just started.
func (f *Fault) Settle(root string) error {
	t := &f.track
	t.mu.Lock()
	defer t.mu.Unlock()
	return filepath.WalkDir(root, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err == nil {
			t.sizes[inode(info)] = info.Size()
		}
		return err
	})
}

// CrashImage copies the directory root to dst, in a random state that a crash of the machine could
// leave:
//
//   - Each file ends somewhere between its synced size and its size, or has zeros from there on.
//   - Names that were created or removed since the last sync of their directory may be present or
//     missing.
//   - Files that were renamed since the last sync have either their old or their new name.
//
// Nobody may write below root during the call.
func (f *Fault) CrashImage(root, dst string, rnd *rand.Rand) error {
	t := &f.track
	t.mu.Lock()
	defer t.mu.Unlock()
	img := image{t: t, rnd: rnd, root: root, dst: dst}
	err := img.copyDir(root, dst)
	for name, kept := range t.buried {
		rel, outside := filepath.Rel(root, name)
		if err != nil || outside != nil || strings.HasPrefix(rel, "..") ||
			!img.back[name] && rnd.IntN(2) == 0 {
			continue
		}
		to := filepath.Join(dst, rel)
		if _, missing := os.Stat(filepath.Dir(to)); missing != nil {
			continue
		}
		if _, there := os.Stat(to); there != nil || t.fresh[name] || img.back[name] {
			err = img.copyFile(kept, to)
		}
	}
	return err
}

type image struct {
	t         *tracker
	rnd       *rand.Rand
	root, dst string
	back      map[string]bool // names whose rename is undone
}

// undoRename undoes the renaming of a file in the image.
func (g *image) undoRename(name, from string) error {
	if g.back == nil {
		g.back = make(map[string]bool)
	}
	g.back[name] = true
	rel, outside := filepath.Rel(g.root, from)
	// The old name was never durable.
	if outside != nil || strings.HasPrefix(rel, "..") || g.rnd.IntN(4) == 0 {
		return nil
	}
	if _, err := os.Lstat(from); err == nil {
		return nil // another file has the old name now
	}
	to := filepath.Join(g.dst, rel)
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	return g.copyFile(name, to)
}

// oldPath returns the path of a renamed directory in the image, if its renaming is undone. That is
// only possible if no other file has the old name.
func (g *image) oldPath(to, from string) string {
	rel, outside := filepath.Rel(g.root, from)
	if _, err := os.Lstat(from); err == nil || outside != nil || strings.HasPrefix(rel, "..") {
		return to
	}
	return filepath.Join(g.dst, rel)
}

func (g *image) copyDir(from, to string) error {
	if err := os.MkdirAll(to, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		src, dst := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		if g.t.fresh[src] && g.rnd.IntN(3) == 0 {
			continue
		}
		if was, ok := g.t.moved[src]; ok && g.rnd.IntN(3) == 0 {
			if e.IsDir() {
				dst = g.oldPath(dst, was)
			} else {
				if err := g.undoRename(src, was); err != nil {
					return err
				}
				continue
			}
		}
		if e.IsDir() {
			err = g.copyDir(src, dst)
		} else {
			err = g.copyFile(src, dst)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// copyFile copies a file, with a random state of its unsynced part.
func (g *image) copyFile(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if safe := int(min(g.t.sizes[inode(info)], int64(len(data)))); safe < len(data) {
		at := safe // the boundary is where recovery is most often wrong
		if g.rnd.IntN(2) == 0 {
			at += g.rnd.IntN(len(data) - safe + 1)
		}
		switch g.rnd.IntN(4) {
		case 0: // everything was written
		case 1:
			data = data[:at]
		case 2: // the size was written, but not the data
			clear(data[at:])
		case 3: // one page was not written
			clear(data[at:min(len(data), (at/4096+1)*4096)])
		}
	}
	return os.WriteFile(to, data, 0o644)
}
