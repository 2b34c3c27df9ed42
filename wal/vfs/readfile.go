package vfs

import (
	"os"

	"weir/internal/sys/descriptor"
)

// ReadFile returns the contents of a file. It waits while the process is out of descriptors.
func ReadFile(fsys FS, name string) ([]byte, error) {
	file, err := descriptor.Await(func() (File, error) { return fsys.OpenFile(name, os.O_RDONLY, 0) })
	if err != nil {
		return nil, err
	}
	defer file.Close()
	st, err := file.Stat()
	if err != nil {
		return nil, err
	}
	b := make([]byte, st.Size())
	if n, err := file.ReadAt(b, 0); n < len(b) {
		return nil, err
	}
	return b, nil
}
