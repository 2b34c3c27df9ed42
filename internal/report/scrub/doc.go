// Package scrub defines the report of a requested scrub, and how `weir cluster scrub` gets it: in a
// tagged field of DescribeLogDirs, which other brokers and clients ignore.
package scrub
