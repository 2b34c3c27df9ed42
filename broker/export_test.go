package broker

import (
	"time"
)

// WaitForMetadata returns a configuration with which requests wait for newer metadata for up to
// most.
func WaitForMetadata(most time.Duration) Config { return Config{catchUp: most} }
