package tier

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
)

// memBucket is a bucket in memory that can fail.
type memBucket struct {
	mu      sync.Mutex
	objects map[string][]byte
	down    error       // the error of all requests
	fail    func() bool // decides for each request whether it fails
	lists   int
	gets    int
	puts    []string // the keys
	onList  func()   // is called after a list is complete
}

var errDown = errors.New("the bucket is down")

func newMemBucket() *memBucket { return &memBucket{objects: map[string][]byte{}} }

// change changes objects while the store may read them.
func (b *memBucket) change(fn func(objects map[string][]byte)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	fn(b.objects)
}

func (b *memBucket) begin() error {
	if b.down != nil {
		return b.down
	}
	if b.fail != nil && b.fail() {
		return errDown
	}
	return nil
}

func (b *memBucket) PutObject(_ context.Context, key string, o Upload) error {
	for range 2 { // like a client that has to repeat the upload
		if _, err := o.Body.Seek(0, io.SeekStart); err != nil {
			return err
		}
		contents, err := io.ReadAll(o.Body)
		if err != nil {
			return err
		}
		if int64(len(contents)) != o.Size ||
			crc32.Checksum(contents, crc32.MakeTable(crc32.Castagnoli)) != o.Sum {
			return fmt.Errorf("%s: %d bytes instead of %d, or a wrong checksum", key, len(contents), o.Size)
		}
		b.mu.Lock()
		if err := b.begin(); err != nil {
			b.mu.Unlock()
			return err
		}
		b.objects[key] = contents
		b.puts = append(b.puts, key)
		b.mu.Unlock()
	}
	return nil
}

func (b *memBucket) Get(_ context.Context, key string, dst []byte, at int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.gets++
	if err := b.begin(); err != nil {
		return err
	}
	o, ok := b.objects[key]
	if !ok {
		return ErrNotFound
	}
	if copy(dst, o[at:]) != len(dst) {
		return io.ErrUnexpectedEOF
	}
	return nil
}

func (b *memBucket) List(_ context.Context, q Query) (Page, error) {
	page, err := b.list(q)
	if b.onList != nil {
		b.onList()
	}
	return page, err
}

func (b *memBucket) list(q Query) (Page, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lists++
	var page Page
	if err := b.begin(); err != nil {
		return page, err
	}
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		rest, ok := strings.CutPrefix(key, q.Prefix)
		if !ok || key <= q.After {
			continue
		}
		if folder, _, ok := strings.Cut(rest, "/"); ok && q.Folders {
			folder = q.Prefix + folder + "/"
			if !slices.Contains(page.Folders, folder) {
				page.Folders = append(page.Folders, folder)
			}
			continue
		}
		if len(page.Objects) == 1000 {
			page.More = true
			return page, nil
		}
		page.Objects = append(page.Objects, Entry{key, int64(len(b.objects[key]))})
		page.Last = key
	}
	return page, nil
}

func (b *memBucket) Delete(_ context.Context, keys []string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, key := range keys {
		if err := b.begin(); err != nil { // a crash can leave some of them
			return err
		}
		delete(b.objects, key)
	}
	return nil
}

// keys returns the keys that contain a text.
func (b *memBucket) keys(text string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var found []string
	for key := range b.objects {
		if strings.Contains(key, text) {
			found = append(found, key)
		}
	}
	slices.Sort(found)
	return found
}
