package tier

import (
	"context"
	"errors"
	"io"
)

// Bucket is an object store. Its methods are safe for concurrent use, and repeat requests that
// failed for a short time. Their errors are one sentence for the log.
type Bucket interface {
	// PutObject uploads an object.
	PutObject(ctx context.Context, key string, o Upload) error
	// Get reads a part of an object: all of dst, from position at. The error wraps ErrNotFound if
	// there is no such object.
	Get(ctx context.Context, key string, dst []byte, at int64) error
	// List returns the next objects, sorted by key.
	List(ctx context.Context, q Query) (Page, error)
	// Delete deletes objects. Those that do not exist count as deleted.
	Delete(ctx context.Context, keys []string) error
}

// ErrNotFound is the error for an object that does not exist.
var ErrNotFound = errors.New("the object does not exist")

// Upload is the contents of a new object.
type Upload struct {
	Body io.ReadSeeker // read again from the start if the upload is repeated
	Size int64
	Sum  uint32 // CRC-32C of the body
}

// Query says which objects List returns.
type Query struct {
	Prefix string
	After  string // only keys after this one, which includes the prefix
	// Folders returns the folders directly below the prefix instead of the objects in them.
	Folders bool
}

// Page is a part of a list.
type Page struct {
	Objects []Entry
	Folders []string // with the prefix and a slash at the end
	More    bool     // there are more objects after the last one
	Last    string   // the last key or folder of the page
}

// Entry is an object in a list.
type Entry struct {
	Key  string
	Size int64
}
