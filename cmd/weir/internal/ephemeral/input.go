package ephemeral

import (
	"io"
	"io/fs"
	"os"
	"time"

	"weir/internal/sys/syserr"
)

// retryInput is the pause between two attempts to read a pipe that other processes have made
// non-blocking.
const retryInput = 50 * time.Millisecond

// Closed returns a channel that is closed when the other end of a pipe or socket is closed. It
// returns nil if f is neither: the end of /dev/null says nothing about the process that passed it.
// Closed discards what f delivers.
func Closed(f *os.File) <-chan struct{} {
	info, err := f.Stat()
	if err != nil || info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) == 0 {
		return nil
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		for {
			_, err := io.Copy(io.Discard, f)
			if !syserr.WouldBlock(err) {
				return
			}
			<-time.After(retryInput)
		}
	}()
	return closed
}
