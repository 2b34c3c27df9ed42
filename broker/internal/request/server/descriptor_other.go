//go:build !linux

package server

import (
	"errors"
	"syscall"
	"time"

	"weir/protocol/record"
)

// Other systems read and write through net.Conn. descriptorOf returns nil there, so the functions
// below are never called.
const hasDescriptors = false

var errNoDescriptors = errors.New("not supported on this system")

func hungUp(uintptr) bool                                             { return true }
func stoppedSending(uintptr) bool                                     { return true }
func setLowWaterMark(uintptr, int) error                              { return errNoDescriptors }
func roundTrip(uintptr) time.Duration                                 { return 0 }
func readArrived(uintptr, []byte) (int, error)                        { return 0, errNoDescriptors }
func isReadable(uintptr) bool                                         { return true }
func readableBytes(uintptr) int                                       { return 0 }
func sendVec(syscall.RawConn, [][]byte, bool, *progress, *cork) error { return errNoDescriptors }
func sendFile(syscall.RawConn, *record.Piece, *progress, *cork) error { return errNoDescriptors }
func sendHeldBack(uintptr)                                            {}
