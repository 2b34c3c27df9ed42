//go:build !weir_lean

package s3

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"weir/internal/text/weburl"
)

// settings are the settings below storage. of Aiven's plug-in.
type settings struct {
	bucket       string
	endpoint     string // "": that of AWS
	region       string // "": from the environment or the files of AWS
	pathStyle    bool
	storageClass string
	noCertCheck  bool
	timeout      time.Duration // without progress

	accessKey, secretKey, token string // "": found as AWS' own tools do
	credentialsFile             string
}

// parseSettings reads the settings, and checks those that would make every request fail.
func parseSettings(values map[string]string, prefix string) (*settings, error) {
	s := &settings{
		bucket:          values["s3.bucket.name"],
		endpoint:        values["s3.endpoint.url"],
		region:          values["s3.region"],
		storageClass:    values["s3.storage.class"],
		accessKey:       values["aws.access.key.id"],
		secretKey:       values["aws.secret.access.key"],
		token:           values["aws.session.token"],
		credentialsFile: values["aws.credentials.file"],
		timeout:         10 * time.Minute,
	}
	wrong := func(name, format string, args ...any) error {
		return fmt.Errorf("%s%s: "+format, append([]any{prefix, name}, args...)...)
	}
	for name, field := range map[string]*bool{
		"s3.path.style.access.enabled":  &s.pathStyle,
		"aws.certificate.check.enabled": &s.noCertCheck,
	} {
		text := strings.ToLower(values[name])
		if text != "" && text != "true" && text != "false" {
			return nil, wrong(name, "%q is neither true nor false", text)
		}
		*field = text == "true"
	}
	s.noCertCheck = strings.EqualFold(values["aws.certificate.check.enabled"], "false")
	if text := values["s3.api.call.timeout"]; text != "" {
		ms, err := strconv.ParseInt(text, 10, 64)
		if err != nil || ms < 1 {
			return nil, wrong("s3.api.call.timeout", "%q is not a number of milliseconds", text)
		}
		s.timeout = time.Duration(min(ms, int64(24*time.Hour/time.Millisecond))) * time.Millisecond
	}
	switch {
	case s.bucket == "":
		return nil, wrong("s3.bucket.name", "tiered storage needs the name of a bucket")
	case (s.accessKey == "") != (s.secretKey == ""):
		return nil, wrong("aws.access.key.id", "set aws.secret.access.key too, or set neither")
	case s.accessKey != "" && s.credentialsFile != "":
		return nil, wrong("aws.credentials.file", "aws.access.key.id is also set: remove one of the two")
	case s.endpoint != "" && !strings.Contains(s.endpoint, "://"):
		return nil, wrong("s3.endpoint.url", "%q is not a URL such as https://s3.example.com",
			weburl.Redact(s.endpoint))
	}
	if s.credentialsFile != "" {
		if _, err := os.Stat(s.credentialsFile); err != nil {
			return nil, wrong("aws.credentials.file", "%v", err)
		}
	}
	return s, nil
}
