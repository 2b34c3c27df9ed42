//go:build !unix

package container

import "errors"

// checkWritable is not needed here, because the image is for Linux.
func checkWritable(string) error { return errors.ErrUnsupported }
