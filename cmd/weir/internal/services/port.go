package services

import (
	"fmt"

	"weir/internal/sys/syserr"
)

// explainPort adds the remedies to the error of a service whose port is in use. A broker in the image opens
// the default ports if they are free, and in a shared network it starts first. variable disables its service.
func explainPort(err error, variable string) error {
	if !syserr.IsAddressInUse(err) {
		return err
	}
	return fmt.Errorf("%w: choose another port, or stop the process that uses it. If that is a Weir broker, such as "+
		"one whose container shares this network, start the broker with an empty %s", err, variable)
}
