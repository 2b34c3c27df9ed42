package client

import (
	"fmt"
	"time"
)

// CheckTimeLimit rejects a future time as the limit of a deletion or an offset reset. It would
// select all records, and is usually a time of day that was meant for yesterday.
func CheckTimeLimit(limit, now time.Time) error {
	if limit.After(now) {
		return fmt.Errorf("%s is in the future", limit.Format("2006-01-02 15:04:05 -07:00"))
	}
	return nil
}

// CheckOffsetLimit rejects the limit of a deletion if it is beyond the highest end offset of the
// selected partitions. It would select all records, and is often a timestamp.
func CheckOffsetLimit(limit, highestEnd int64) error {
	if limit > highestEnd {
		return fmt.Errorf("offset %d is beyond the end of every selected partition (the highest end offset is %d)",
			limit, highestEnd)
	}
	return nil
}
