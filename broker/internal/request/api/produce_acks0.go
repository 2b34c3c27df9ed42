package api

import (
	"fmt"

	"weir/protocol"
)

// errUnacked closes the connection of a producer with acks=0 whose records were refused. As in
// Kafka, this is the only way to tell the producer.
var errUnacked = fmt.Errorf("%w: a Produce request with acks=0 failed", protocol.ErrMalformed)
