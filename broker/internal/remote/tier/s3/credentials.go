//go:build !weir_lean

package s3

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"weir/config"
)

// fileCredentials reads credentials from a properties file, as Aiven's plug-in does. Another
// program may replace the file at any time.
type fileCredentials struct{ path string }

// rereadAfter is how long credentials from the file are used before the file is read again.
const rereadAfter = 10 * time.Second

// Retrieve implements aws.CredentialsProvider.
func (f fileCredentials) Retrieve(context.Context) (aws.Credentials, error) {
	text, err := os.ReadFile(f.path)
	if err != nil {
		return aws.Credentials{}, err
	}
	file, err := config.FromProperties(f.path, text)
	if err != nil {
		return aws.Credentials{}, err
	}
	find := func(name string) string {
		if value := file.Values["rsm.config.storage."+name]; value != "" {
			return value
		}
		return file.Values[name]
	}
	c := aws.Credentials{
		AccessKeyID:     find("aws.access.key.id"),
		SecretAccessKey: find("aws.secret.access.key"),
		SessionToken:    find("aws.session.token"),
		Source:          f.path,
		CanExpire:       true,
		Expires:         time.Now().Add(rereadAfter),
	}
	if !c.HasKeys() {
		return c, fmt.Errorf("%s has no aws.access.key.id and aws.secret.access.key", f.path)
	}
	return c, nil
}
