package client

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Partial reports whether a request has a result although it returned an error: some brokers did
// not answer, or some partitions have no leader.
func Partial(err error) bool {
	e, ok := errors.AsType[*kadm.ShardErrors](err)
	return ok && (!e.AllFailed || !slices.ContainsFunc(e.Errs, func(s kadm.ShardError) bool {
		return !errors.Is(s.Err, kerr.LeaderNotAvailable)
	}))
}
