package testdamage

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// Value flips a bit of a text in the files below dir, so that its batch has a wrong CRC.
func Value(t testing.TB, dir, text string) {
	t.Helper()
	flip(t, dir, text, 0)
}

// Header flips a bit in the base offset of a batch below dir, which no CRC covers. The batch must
// be uncompressed, and its first record must have no key and a value of at most 50 bytes.
func Header(t testing.TB, dir, value string) {
	t.Helper()
	const valueAt, offsetByte = 67, 4
	flip(t, dir, value, offsetByte-valueAt)
}

// flip changes the byte at a distance from text in each file that has it. It writes in place, so
// the files may be open.
func flip(t testing.TB, dir, text string, distance int) {
	t.Helper()
	found := false
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return unlessRemoved(err)
		}
		data, err := os.ReadFile(path)
		at := bytes.Index(data, []byte(text))
		if at < 0 {
			return unlessRemoved(err)
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		found = true
		_, err = f.WriteAt([]byte{data[at+distance] ^ 1}, int64(at+distance))
		return errors.Join(err, f.Close())
	})
	if err != nil || !found {
		t.Fatalf("cannot damage %q in %s: found %v, error %v", text, dir, found, err)
	}
}

// unlessRemoved ignores the temporary files of a running broker.
func unlessRemoved(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
