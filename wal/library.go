package wal

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"runtime/debug"
	"strings"
	"sync"
	"unsafe"

	tidwall "github.com/tidwall/wal"
)

// tidwall/wal keeps the whole last file in memory, in a buffer that grows with each append. That
// costs more than writing the file. This file accesses the buffer from outside: wal lends the
// library a buffer before each write, and takes it back afterwards.
//
// Open of the library reads the last file, and asks the system about each file of the log. That is
// most of the work when many logs get their first record, and grows with the square of a log's
// files when it gets new ones. So libraryLog sets the fields that WriteBatch needs, without Open.
//
// Both are correct only for the code of libraryVersion, and a program that imports Weir can select
// another. Unless the fields and the version are the expected ones, canLendBuffers returns false,
// and wal uses only the public API (publicOnly).
//
// Two rules prevent corrupt logs. The positions must be set to nil, not to an empty slice, because
// TruncateBack slices up to the capacity. And Read and Truncate must not be called on a handle
// after its buffer was taken; wal never calls them.

// Before you change the version, read the library's Open and writeBatch for new uses of its fields.
const (
	libraryModule  = "github.com/tidwall/wal"
	libraryVersion = "v1.2.1"
)

// These types have exactly the fields of the library's Log, Options, segment, bpos, Batch and
// batchEntry.
//
//nolint:unused // the fields that only the library uses determine the layout
type (
	logFields struct {
		mu                    sync.RWMutex
		path                  string
		opts                  optionFields
		closed, corrupt       bool
		segments              []*segmentFields
		firstIndex, lastIndex uint64
		sfile                 *os.File
		wbatch                batchFields
		// No write uses the cache, and no field follows it, so only the name of its type counts.
		scache struct{} `opaque:"tinylru.LRU"`
	}
	optionFields struct {
		NoSync              bool
		SegmentSize         int
		LogFormat           tidwall.LogFormat
		SegmentCacheSize    int
		NoCopy, AllowEmpty  bool
		DirPerms, FilePerms os.FileMode
	}
	segmentFields struct {
		path  string
		index uint64
		ebuf  []byte
		epos  []entryBounds
	}
	entryBounds struct{ pos, end int }
	batchFields struct {
		entries []batchEntry
		datas   []byte
	}
	batchEntry struct {
		index uint64
		size  int
	}
)

// errLibrary says why buffers cannot be lent to the library, or is nil. The fields of Log include
// a Batch, so one comparison covers all types.
var errLibrary = errors.Join(
	compareLayout(reflect.TypeFor[tidwall.Log](), reflect.TypeFor[logFields]()),
	checkLibraryVersion(debug.ReadBuildInfo()),
)

// canLendBuffers reports whether buffers can be lent to the library.
func canLendBuffers() bool { return errLibrary == nil }

// compareLayout returns an error unless got has the same fields as want at every depth: the same
// number, and the same names, types and offsets in the same order. Their sizes are then equal too.
func compareLayout(got, want reflect.Type) error {
	switch kind := want.Kind(); {
	case got == want:
		return nil
	case got.Kind() == kind && (kind == reflect.Pointer || kind == reflect.Slice):
		return compareLayout(got.Elem(), want.Elem())
	case got.Kind() != kind || kind != reflect.Struct || want.PkgPath() != ownPackage:
		return fmt.Errorf("type %v is not %v", got, want)
	case got.NumField() != want.NumField():
		return fmt.Errorf("%v has %d fields, not %d", got, got.NumField(), want.NumField())
	}
	for i := range want.NumField() {
		g, w := got.Field(i), want.Field(i)
		if g.Name != w.Name || g.Offset != w.Offset {
			return fmt.Errorf("%v has %s at offset %d, not %s at %d", got, g.Name, g.Offset, w.Name,
				w.Offset)
		}
		if g.Type.String() == w.Tag.Get("opaque") {
			continue
		}
		if err := compareLayout(g.Type, w.Type); err != nil {
			return fmt.Errorf("%v.%s: %w", got, g.Name, err)
		}
	}
	return nil
}

// ownPackage tells the copies of the library's types from types such as os.File, which must be
// identical.
var ownPackage = reflect.TypeFor[logFields]().PkgPath()

// checkLibraryVersion returns an error unless the binary was built with the unmodified
// libraryVersion. The go command records no dependencies in the test binaries of packages other
// than main. Their layout alone decides, so that tests run the same code as released programs.
func checkLibraryVersion(info *debug.BuildInfo, ok bool) error {
	if !ok {
		return errors.New("the binary has no build information")
	}
	if len(info.Deps) == 0 && strings.HasSuffix(info.Path, ".test") {
		return nil
	}
	for _, dep := range info.Deps {
		switch {
		case dep.Path != libraryModule:
		case dep.Replace != nil:
			return fmt.Errorf("the module is replaced by %s", dep.Replace.Path)
		case dep.Version != libraryVersion:
			return fmt.Errorf("the version is %s, not %s", dep.Version, libraryVersion)
		default:
			return nil
		}
	}
	return errors.New("the build information does not list the module")
}

// fieldsOfLog and fieldsOfBatch may be called only if canLendBuffers returns true.
func fieldsOfLog(log *tidwall.Log) *logFields     { return (*logFields)(unsafe.Pointer(log)) }
func fieldsOfBatch(b *tidwall.Batch) *batchFields { return (*batchFields)(unsafe.Pointer(b)) }

// libraryLogs contains logs of the library that no file belongs to.
var libraryLogs = sync.Pool{New: func() any {
	log := new(tidwall.Log)
	fields := fieldsOfLog(log)
	fields.opts = *(*optionFields)(unsafe.Pointer(libraryOptions()))
	fields.segments = []*segmentFields{{}}
	return log
}}

// libraryLog returns a log of the library whose next entry is next, and which writes to f. The file
// must be the last one of the log, positioned at its end.
func libraryLog(next uint64, f *os.File) *tidwall.Log {
	log := libraryLogs.Get().(*tidwall.Log)
	fieldsOfLog(log).lastIndex = next - 1
	swapFile(log, f)
	return log
}

// closeLibraryLog closes the file of a log that libraryLog has returned. The log is used again,
// also after an error: the library changes nothing else in it but the buffers, which dropTail has
// removed.
func closeLibraryLog(log *tidwall.Log) {
	swapFile(log, nil).Close()
	libraryLogs.Put(log)
}

// lendTail makes buf the library's buffer, and pos its memory for the position of the next entry.
func lendTail(log *tidwall.Log, buf []byte, pos *[1]entryBounds) {
	tail := tailOf(log)
	tail.ebuf, tail.epos = buf[:0], pos[:0]
}

// dropTail takes the buffer back.
func dropTail(log *tidwall.Log) {
	tail := tailOf(log)
	tail.ebuf, tail.epos = nil, nil
}

func tailOf(log *tidwall.Log) *segmentFields {
	segments := fieldsOfLog(log).segments
	return segments[len(segments)-1]
}

// lendBatch makes b a batch with the single entry data, without copying it. takeBatch empties b.
func lendBatch(b *tidwall.Batch, index uint64, data []byte) {
	b.Clear()
	b.Write(index, nil)
	fields := fieldsOfBatch(b)
	fields.entries[0].size = len(data)
	fields.datas = data
}

func takeBatch(b *tidwall.Batch) {
	fieldsOfBatch(b).datas = nil
	b.Clear()
}

// swapFile replaces the file that the library writes to, and returns the old one.
func swapFile(log *tidwall.Log, f *os.File) *os.File {
	fields := fieldsOfLog(log)
	old := fields.sfile
	fields.sfile = f
	return old
}
