//go:build !linux && !darwin

package wal

import (
	"errors"

	"weir/wal/vfs"
)

func openDirect(vfs.FS, string) (vfs.File, error) { return nil, errors.ErrUnsupported }
