package fetch

import (
	"fmt"
	"os"
	"slices"

	"weir/internal/sys/budget"
)

// spillFile stores what a merge has no memory for, in slots that it reuses. So its size follows what waits at a time,
// and not the topic. It has no name, and only its owner could open it while it had one.
type spillFile struct {
	slot     int // bytes
	inMemory int // how much the file may take if it is on a tmpfs, which counts against a container's memory

	file  *os.File // nil until the first write
	slots int64
	free  []int64
	err   error // why it cannot grow, or cannot be created
	tmpfs int64 // what the container had there before
}

// extent is data in the file.
type extent struct {
	slots []int64
	size  int
}

// write reports whether it has stored data. A failure loses nothing, because the caller can fetch the data again.
func (f *spillFile) write(data []byte, to *extent) bool {
	e := extent{size: len(data)}
	for part := range slices.Chunk(data, f.slot) {
		slot, err := f.allocate()
		if err == nil {
			e.slots = append(e.slots, slot)
			_, err = f.file.WriteAt(part, slot*int64(f.slot))
		}
		if err != nil {
			f.err = err
			f.release(e)
			return false
		}
	}
	*to = e
	return true
}

func (f *spillFile) allocate() (slot int64, err error) {
	if last := len(f.free) - 1; last >= 0 {
		slot, f.free = f.free[last], f.free[:last]
		return slot, nil
	}
	if f.err == nil && f.file == nil {
		f.err = f.create()
	}
	const checkEvery = 16 // slots
	if f.err == nil && f.slots%checkEvery == 0 && tmpfsUse()-f.tmpfs > int64(f.inMemory) {
		f.err = fmt.Errorf("%s is on a tmpfs, which counts against the memory limit", os.TempDir())
	}
	if f.err != nil {
		return 0, f.err
	}
	f.slots++
	return f.slots - 1, nil
}

func tmpfsUse() int64 {
	charges, _ := budget.ProcessCgroup().ReadCharges() // zero without a container's limit
	return charges.Tmpfs
}

func (f *spillFile) create() error {
	file, err := os.CreateTemp("", "weir-merge-")
	if err != nil {
		return err
	}
	if err := os.Remove(file.Name()); err != nil { // Windows cannot remove an open file, and records must not outlast the process
		_, _ = file.Close(), os.Remove(file.Name()) // it is empty
		return err
	}
	f.file, f.tmpfs = file, tmpfsUse()
	return nil
}

// read returns the data of an extent, and frees its slots.
func (f *spillFile) read(e extent) ([]byte, error) {
	defer f.release(e)
	data := make([]byte, e.size)
	for i, slot := range e.slots {
		if _, err := f.file.ReadAt(data[i*f.slot:min((i+1)*f.slot, e.size)], slot*int64(f.slot)); err != nil {
			return nil, fmt.Errorf("cannot read the temporary file: %w", err)
		}
	}
	return data, nil
}

func (f *spillFile) release(e extent) { f.free = append(f.free, e.slots...) }

func (f *spillFile) close() {
	if f.file != nil {
		_ = f.file.Close() // its contents are no longer needed
	}
}
