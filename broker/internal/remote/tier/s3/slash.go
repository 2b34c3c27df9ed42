//go:build !weir_lean

package s3

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"weir/broker/internal/remote/tier"
)

// slashes is what a store does with a slash at the start of a key. AWS keeps it, and SeaweedFS only
// leaves it out of the keys in a list. MinIO drops it from the keys of objects, but not from the
// prefix of a list, which is then empty.
type slashes struct{ kept, dropped atomic.Bool } // both are false while that is not known

// listBelowSlash is List for a prefix that begins with a slash.
func (b *Bucket) listBelowSlash(ctx context.Context, q tier.Query) (tier.Page, error) {
	if !b.slash.dropped.Load() {
		page, err := b.list(ctx, q)
		isEmpty := len(page.Objects)+len(page.Folders) == 0
		if err != nil || !isEmpty || b.slash.kept.Load() {
			b.slash.kept.Store(err == nil && !isEmpty || b.slash.kept.Load())
			return page, err
		}
		if err := b.findDroppedSlash(ctx, q.Prefix); err != nil || !b.slash.dropped.Load() {
			return page, err
		}
	}
	short := q
	short.Prefix = q.Prefix[1:]
	short.After = strings.TrimPrefix(q.After, "/")
	page, err := b.list(ctx, short)
	for i := range page.Objects {
		page.Objects[i].Key = "/" + page.Objects[i].Key
	}
	for i := range page.Folders {
		page.Folders[i] = "/" + page.Folders[i]
	}
	if page.Last != "" {
		page.Last = "/" + page.Last
	}
	return page, err
}

// findDroppedSlash finds out whether the store drops a slash at the start of keys. Then the first
// object below the prefix without the slash also has a key with it. In a store that keeps the
// slash, the list of the whole prefix would not have been empty.
func (b *Bucket) findDroppedSlash(ctx context.Context, prefix string) error {
	page, err := b.list(ctx, tier.Query{Prefix: prefix[1:]})
	if err != nil || len(page.Objects) == 0 {
		return err
	}
	key := "/" + page.Objects[0].Key
	ctx, cancel := context.WithTimeout(ctx, min(b.settings.timeout, time.Minute))
	defer cancel()
	_, err = b.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &b.settings.bucket, Key: &key})
	err = b.explain("read "+key, err)
	switch {
	case err == nil:
		b.slash.dropped.Store(true)
	case errors.Is(err, tier.ErrNotFound):
		return nil
	}
	return err
}

// keyBelow returns a key in the list of a prefix, with the slash that the store may have left out.
func (b *Bucket) keyBelow(prefix, key string) (string, error) {
	if strings.HasPrefix(prefix, "/") && !strings.HasPrefix(key, "/") {
		key = "/" + key
	}
	if !strings.HasPrefix(key, prefix) {
		return "", fmt.Errorf("%s: the list of %s has the object %s", b.where, prefix, key)
	}
	return key, nil
}
