package client

import "weir/internal/text/spelling"

// EditDistance returns how many bytes must be added, removed or replaced to turn a into b. If it is
// limit or more, EditDistance may return any number from limit on.
func EditDistance(a, b string, limit int) int { return spelling.Distance(a, b, limit) }
