package testdisk

import (
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	sectorBytes = 512
	blockBytes  = 4096
)

// runningName is the file by whose inode a broker recognizes that it was killed.
const runningName = ".weir_running"

// image is the content of a disk. A directory precedes its files.
type image []imageFile

type imageFile struct {
	path     string // relative
	dir      bool
	data     []byte
	modified time.Time
}

// walk visits the current or the durable names below n, in sorted order.
func (n *node) walk(path string, durable bool, visit func(path string, n *node) error) error {
	names := n.names
	if durable {
		names = n.durable
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		below := filepath.Join(path, name)
		if err := visit(below, names[name]); err != nil {
			return err
		}
		if err := names[name].walk(below, durable, visit); err != nil {
			return err
		}
	}
	return nil
}

func (t *tree) image(durable bool, content func(*node) ([]byte, error)) (files image, err error) {
	err = t.root.walk("", durable, func(path string, n *node) (err error) {
		f := imageFile{path: path, dir: n.isDir(), modified: n.modified}
		if !f.dir {
			f.data, err = content(n)
		}
		files = append(files, f)
		return err
	})
	return files, err
}

func (t *tree) currentImage() (image, error) {
	if err := t.adoptAll(t.root); err != nil {
		return nil, err
	}
	return t.image(false, t.content)
}

// crashImage returns what a power failure leaves. The tree must not be used afterwards.
func (t *tree) crashImage(rnd *rand.Rand) (image, error) {
	if err := t.adoptAll(t.root); err != nil {
		return nil, err
	}
	loseAll, ordered, kept := rnd.IntN(5) < 2, rnd.IntN(2) == 0, rnd.IntN(len(t.pending)+1)
	lost := map[entry]bool{}
	for i, c := range t.pending {
		if !c.joins(lost, loseAll || ordered && i >= kept || !ordered && rnd.IntN(3) == 0) {
			c.commit()
		}
	}
	return t.image(true, func(n *node) ([]byte, error) {
		if n.before != nil && (loseAll || rnd.IntN(2) == 0) {
			return n.before, nil
		}
		data, err := t.content(n)
		switch {
		case !n.tracked || n.safe >= int64(len(data)):
			return data, err
		case loseAll:
			return data[:n.safe], err
		}
		return tear(data, int(n.safe), rnd), err
	})
}

// tear returns a random state of a file whose first bytes are safe.
func tear(data []byte, safe int, rnd *rand.Rand) []byte {
	at := max(safe, (safe+rnd.IntN(len(data)-safe))/sectorBytes*sectorBytes)
	switch rnd.IntN(4) {
	case 0: // everything was written
	case 1:
		return data[:at]
	case 2: // the size was written, but not the data
		clear(data[at:])
	case 3: // one block was not written
		clear(data[at:min(len(data), (at/blockBytes+1)*blockBytes)])
	}
	return data
}

// write creates the files in an empty tree, where they are durable.
func (files image) write(t *tree) error {
	err := os.Mkdir(t.path, 0o755)
	if err != nil {
		return err
	}
	for _, f := range files {
		path := filepath.Join(t.path, f.path)
		if f.dir {
			err = os.Mkdir(path, 0o755)
		} else {
			err = os.WriteFile(path, f.data, 0o644)
		}
		if err != nil {
			return err
		}
		t.find(path).node().modified = f.modified
	}
	return nil
}

// detach replaces the files that a killed broker may still have open for writing with copies.
func (t *tree) detach() error {
	if err := t.adoptAll(t.root); err != nil {
		return err
	}
	return t.root.walk(t.path, false, func(path string, n *node) error {
		if n.isDir() || n.tracked && !n.exposed || n.at.name == runningName {
			return nil
		}
		data, err := t.content(n)
		if err == nil {
			err = os.Remove(path)
		}
		if err == nil {
			err = os.WriteFile(path, data, 0o644)
		}
		if err == nil {
			n.identity, err = os.Lstat(path)
		}
		if n.exposed = false; os.IsNotExist(err) && !n.tracked {
			return nil // see content
		}
		return err
	})
}
