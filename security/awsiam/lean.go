//go:build weir_lean

package awsiam

import (
	"errors"

	"weir/security"
	"weir/security/jaas"
)

// New returns an error, because this build leaves out the library of AWS.
func New(jaas.Module) (security.Mechanism, error) {
	return nil, errors.New("the build tag weir_lean excludes the mechanism AWS_MSK_IAM: build without the " +
		"tag, or use another mechanism")
}
