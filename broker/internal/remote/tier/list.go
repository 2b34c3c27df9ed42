package tier

import (
	"context"
	"slices"
	"strings"
	"sync"

	"weir/broker/internal/remote/tier/object"
)

// contents are the objects of a partition in the bucket.
type contents struct {
	objects []object.Object
	cuts    []string        // names of objects that say where the partition starts
	cut     int64           // the highest of these offsets
	deleted []object.Object // damaged objects below cut, which are no longer in objects
	// The highest cuts of lost clusters, and of the originals of a copy.
	lostCut, originalCut int64
	fences               []fence
	next                 fence // from nextFence
	lossEpoch            int32 // in which lost.data.policy has last restarted the partition, or 0
	abandoned            int   // the number of objects that applyFence has removed
	abandonedBytes       int64 // their size
}

// maxLists limits the requests that list one partition at the same time. A store returns at most
// 1,000 objects at once, so that a partition with 100,000 of them would otherwise take 100 round
// trips.
const maxLists = 16

// lister lists the objects of a partition.
type lister struct {
	bucket Bucket
	prefix string

	mu    sync.Mutex
	found contents
	err   error
}

// listFolders lists the objects after a key, in all folders of the partition. Stores do not agree
// on whether a list of folders that begins in the middle of a folder contains this folder, so the
// list begins at the first one.
func (x *lister) listFolders(ctx context.Context, after string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var folders sync.WaitGroup
	defer folders.Wait()
	free := make(chan struct{}, maxLists)
	for q := (Query{Prefix: x.prefix, Folders: true}); ; {
		page, err := x.bucket.List(ctx, q)
		if err != nil {
			return err
		}
		x.addObjects(slices.DeleteFunc(page.Objects, func(e Entry) bool { return e.Key <= after }))
		for _, folder := range page.Folders {
			if folder < after && !strings.HasPrefix(after, folder) {
				continue // the first page has all its objects
			}
			free <- struct{}{}
			folders.Go(func() {
				defer func() { <-free }()
				x.listFolder(ctx, cancel, Query{Prefix: folder, After: after})
			})
		}
		if !page.More {
			break
		}
		q.After = page.Last
	}
	folders.Wait()
	return x.err
}

// listFolder lists the objects of one folder. After an error, it stops all other requests.
func (x *lister) listFolder(ctx context.Context, stop func(), q Query) {
	for {
		page, err := x.bucket.List(ctx, q)
		if err != nil {
			x.fail(err)
			stop()
			return
		}
		x.addObjects(page.Objects)
		if !page.More {
			return
		}
		q.After = page.Last
	}
}

// fail keeps the first error. Those that follow say only that the other requests were stopped.
func (x *lister) fail(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.err == nil {
		x.err = err
	}
}

// addObjects adds the objects of a page.
func (x *lister) addObjects(entries []Entry) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, e := range entries {
		name := strings.TrimPrefix(e.Key, x.prefix)
		if o, ok := object.ParsePath(name); ok {
			o.Size = e.Size
			x.found.objects = append(x.found.objects, o)
		} else if cut, ok := object.ParseCut(name); ok {
			x.found.cut = max(x.found.cut, cut)
			x.found.cuts = append(x.found.cuts, name)
		} else if f, ok := parseFence(name); ok {
			x.found.fences = append(x.found.fences, f)
		}
	}
}
