package record

// Data is a run of whole batches in the log that is to be sent to a socket. The log creates it, and
// the caller must release it.
type Data struct {
	Pieces []Piece
	Size   int      // bytes in all pieces together
	Owner  Releaser // may be nil
}

// Piece is a contiguous part of a Data. If Bytes is nil, the piece is N bytes at Pos of the open
// file descriptor FD, to be sent with sendfile(2) or read with pread(2). Only a read with an
// Allowance returns pieces that have a Source instead of FD.
type Piece struct {
	Bytes  []byte
	FD     int
	Pos    int64
	N      int
	Source Source
}

// Source has batches that are read from a file only when they are sent. Until then, it holds
// neither memory for them nor a descriptor. The argument at counts the bytes of the batches, and
// ascending values are cheapest. A Source is not safe for concurrent use, and has already reported
// the errors that it returns to its log.
type Source interface {
	// Fill reads at least one byte into b, unless that is empty. It may overwrite all of b.
	Fill(b []byte, at int64) (n int, err error)
	// Locate returns how many bytes are known to be contiguous in the file, possibly 0, and where.
	Locate(at int64) (pos int64, n int, err error)
	// Open returns the file. The caller must call Close before it waits for the network.
	Open() (fd int, err error)
	// Close returns an error if the file may have had other records since Open.
	Close() error
}

// ReadFull fills all of b from s.
func ReadFull(s Source, b []byte, at int64) error {
	for len(b) > 0 {
		n, err := s.Fill(b, at)
		if err != nil {
			return err
		}
		b, at = b[n:], at+int64(n)
	}
	return nil
}

// Allowance limits the memory in which the reads for a response keep batches.
type Allowance interface {
	// Take reports whether n more bytes may be kept. It does not wait.
	Take(n int) bool
	// Reset returns all that was taken, after the batches were released.
	Reset()
}

// InMemory returns the size of the pieces that are in memory. The other pieces are in files.
func (d *Data) InMemory() (n int) {
	for i := range d.Pieces {
		n += len(d.Pieces[i].Bytes)
	}
	return n
}

// Releaser releases buffers and file descriptors.
type Releaser interface{ Release() }

// Failer is an Owner that is notified of errors.
type Failer interface{ Fail(error) error }

// Fail notifies the owner that the file of a Piece could not be read, and returns the error to
// report. d must not have been released.
func (d *Data) Fail(err error) error {
	if o, ok := d.Owner.(Failer); ok {
		return o.Fail(err)
	}
	return err
}

// Release releases buffers and file descriptors. The Pieces must not be used afterwards. Release
// may be called on a zero Data and repeatedly.
func (d *Data) Release() {
	if o := d.Owner; o != nil {
		d.Owner = nil
		o.Release()
	}
	d.Pieces = d.Pieces[:0]
	d.Size = 0
}
