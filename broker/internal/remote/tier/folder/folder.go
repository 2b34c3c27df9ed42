package folder

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"weir/broker/internal/remote/tier"
	"weir/protocol"
	"weir/wal/vfs"
)

// Bucket implements tier.Bucket. The key of an object is the path of its file.
type Bucket struct {
	path string
	root *os.Root // no key leads out of it
}

// Folders for other files than objects. Their names are no valid parts of a path from pathOf.
const (
	uploads = "%uploads" // uploads that are not complete
	users   = "%users"   // a file for each log directory whose broker uses the folder
)

// abandonedAfter is how old the file of an upload is that no broker completes any more.
const abandonedAfter = 24 * time.Hour

// Open returns a bucket in a folder, which it creates if necessary.
func Open(dir string) (*Bucket, error) {
	b := &Bucket{path: dir}
	err := os.MkdirAll(dir, 0o755)
	if err == nil {
		b.root, err = os.OpenRoot(dir)
	}
	for _, name := range []string{uploads, users} {
		if err == nil {
			err = b.root.MkdirAll(name, 0o755)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use the tiered storage directory: %w", err)
	}
	b.removeAbandoned()
	return b, nil
}

// OpenExisting is Open for a reader: it creates and removes nothing.
func OpenExisting(dir string) (*Bucket, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("cannot read the tiered storage directory: %w", err)
	}
	return &Bucket{path: dir, root: root}, nil
}

// AddUser notes that the broker with these log directories uses the folder.
func (b *Bucket) AddUser(logDirectories []protocol.UUID) error {
	for _, id := range logDirectories {
		if err := b.root.WriteFile(userOf(id), nil, 0o644); err != nil {
			return b.explain("write", userOf(id), err)
		}
	}
	return nil
}

func userOf(id protocol.UUID) string { return path.Join(users, hex.EncodeToString(id[:])) }

// Lacks reports whether the broker with these log directories uses another folder.
func (b *Bucket) Lacks(logDirectories []protocol.UUID) bool {
	for _, id := range logDirectories {
		if _, err := b.root.Stat(userOf(id)); !errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	return len(logDirectories) > 0
}

// removeAbandoned deletes what brokers have left behind that ended during an upload.
func (b *Bucket) removeAbandoned() {
	files, _ := fs.ReadDir(b.root.FS(), uploads) // any error: the next start tries again
	for _, f := range files {
		if info, err := f.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			b.root.Remove(path.Join(uploads, f.Name()))
		}
	}
}

// String names the folder for messages.
func (b *Bucket) String() string { return "folder " + b.path }

// Close implements io.Closer.
func (b *Bucket) Close() error { return b.root.Close() }

// pathOf returns the path of an object below the folder. Parts of a key that have a meaning in
// paths get a percent sign, and so do those that begin with one.
func pathOf(key string) string {
	parts := strings.Split(key, "/")
	for i, part := range parts {
		if part == "" || part == "." || part == ".." || part[0] == '%' {
			parts[i] = "%" + part
		}
	}
	return strings.Join(parts, "/")
}

// keyPart returns the part of a key that has the given name in a path.
func keyPart(name string) string { return strings.TrimPrefix(name, "%") }

// explain returns an error that is one sentence for the log.
func (b *Bucket) explain(what, key string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s: cannot %s %s: %w", b, what, key, tier.ErrNotFound)
	}
	return fmt.Errorf("%s: cannot %s %s: %w", b, what, key, err)
}

// PutObject implements tier.Bucket. The object appears when it is complete and on the disk.
func (b *Bucket) PutObject(ctx context.Context, key string, o tier.Upload) error {
	temporary := path.Join(uploads, fmt.Sprintf("%016x", rand.Uint64()))
	err := b.write(ctx, temporary, o)
	if err == nil {
		err = b.moveTo(temporary, pathOf(key))
	}
	if err != nil {
		b.root.Remove(temporary)
	}
	return b.explain("write", key, err)
}

func (b *Bucket) write(ctx context.Context, name string, o tier.Upload) error {
	f, err := b.root.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := o.Body.Seek(0, io.SeekStart); err != nil {
		return err
	}
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	n, err := io.Copy(io.MultiWriter(f, sum), contextReader{ctx, o.Body})
	switch {
	case err != nil:
		return err
	case n != o.Size || sum.Sum32() != o.Sum:
		return errors.New("the records changed during the upload")
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return f.Close()
}

// contextReader is a reader that ends with a context.
type contextReader struct {
	ctx context.Context
	io.Reader
}

func (r contextReader) Read(dst []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(dst)
}

// moveTo gives a file its final path.
func (b *Bucket) moveTo(temporary, to string) error {
	dir := path.Dir(to)
	for attempt := 0; ; attempt++ {
		err := b.root.MkdirAll(dir, 0o755)
		if err == nil {
			err = b.root.Rename(temporary, to)
		}
		if err == nil {
			break
		}
		// Delete may have removed the folder while it was empty.
		if attempt == 10 || !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	for ; ; dir = path.Dir(dir) {
		if err := vfs.OS.SyncDir(filepath.Join(b.path, filepath.FromSlash(dir))); err != nil || dir == "." {
			return err
		}
	}
}

// Get implements tier.Bucket.
func (b *Bucket) Get(_ context.Context, key string, dst []byte, at int64) error {
	f, err := b.root.Open(pathOf(key))
	if err == nil {
		defer f.Close()
		_, err = f.ReadAt(dst, at)
		if err == io.EOF && len(dst) == 0 {
			err = nil
		}
	}
	return b.explain("read", key, err)
}

// Delete implements tier.Bucket. It also deletes the folders that are empty then.
func (b *Bucket) Delete(_ context.Context, keys []string) error {
	for _, key := range keys {
		name := pathOf(key)
		if err := b.root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return b.explain("delete", key, err)
		}
		for dir := path.Dir(name); dir != "." && b.root.Remove(dir) == nil; {
			dir = path.Dir(dir)
		}
	}
	return nil
}
