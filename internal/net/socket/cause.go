package socket

import "errors"

// Cause returns the innermost error that err wraps. For a socket error this is the system's reason,
// such as "address already in use", without the failed call and the addresses.
func Cause(err error) error {
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			return err
		}
		err = inner
	}
}
