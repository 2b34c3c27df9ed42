// Package deletions remembers which records were deleted on this broker, although the place of
// these older records still has them. Start with Open.
package deletions
