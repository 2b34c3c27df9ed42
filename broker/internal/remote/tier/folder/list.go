package folder

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"weir/broker/internal/remote/tier"
)

// pageSize is the largest number of objects in a page of a list, as in S3.
const pageSize = 1000

// List implements tier.Bucket.
func (b *Bucket) List(ctx context.Context, q tier.Query) (tier.Page, error) {
	x := &lister{ctx: ctx, files: b.root.FS(), query: q}
	dir := q.Prefix[:strings.LastIndexByte(q.Prefix, '/')+1]
	err := x.list(dir)
	if errors.Is(err, errFull) {
		x.page.More = true
		err = nil
	}
	return x.page, b.explain("list", q.Prefix, err)
}

var errFull = errors.New("the page is full")

// lister lists the objects below a folder in the order of their keys.
type lister struct {
	ctx   context.Context
	files fs.FS
	query tier.Query
	page  tier.Page
}

// list adds the objects below a folder, whose key ends with a slash unless it is empty.
func (x *lister) list(dir string) error {
	if err := x.ctx.Err(); err != nil {
		return err
	}
	name := "."
	if dir != "" {
		name = pathOf(strings.TrimSuffix(dir, "/"))
	}
	entries, err := fs.ReadDir(x.files, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // somebody has deleted the last object in it
	}
	if err != nil {
		return err
	}
	keys := make([]string, 0, len(entries))
	byKey := make(map[string]fs.DirEntry, len(entries))
	for _, e := range entries {
		if dir == "" && (e.Name() == uploads || e.Name() == users) {
			continue
		}
		key := dir + keyPart(e.Name())
		if e.IsDir() {
			key += "/"
		}
		keys = append(keys, key)
		byKey[key] = e
	}
	slices.SortFunc(keys, cmp.Compare[string])
	for _, key := range keys {
		if err := x.add(key, byKey[key]); err != nil {
			return err
		}
	}
	return nil
}

// add adds an object, or the objects in a folder, if the query asks for them.
func (x *lister) add(key string, e fs.DirEntry) error {
	q := x.query
	if e.IsDir() {
		isAfter := key > q.After || strings.HasPrefix(q.After, key)
		switch {
		case !isAfter || !strings.HasPrefix(key, q.Prefix) && !strings.HasPrefix(q.Prefix, key):
			return nil
		case !q.Folders || len(key) <= len(q.Prefix):
			return x.list(key)
		}
		x.page.Folders = append(x.page.Folders, key)
		return nil
	}
	if !strings.HasPrefix(key, q.Prefix) || key <= q.After {
		return nil
	}
	info, err := e.Info()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(x.page.Objects) == pageSize {
		return errFull
	}
	x.page.Objects = append(x.page.Objects, tier.Entry{Key: key, Size: info.Size()})
	x.page.Last = key
	return nil
}
