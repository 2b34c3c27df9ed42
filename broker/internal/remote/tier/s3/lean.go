//go:build weir_lean

package s3

import (
	"context"
	"errors"

	"weir/broker/internal/remote/tier"
)

// Open returns an error, because this build leaves out the library of AWS.
func Open(context.Context, map[string]string, string) (tier.Bucket, error) {
	return nil, errors.New("the build tag weir_lean excludes S3: build without the tag, or store the objects " +
		"in a directory with LocalTieredStorage")
}
