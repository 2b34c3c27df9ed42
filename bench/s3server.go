package main

import (
	"errors"
	"os"
	"path/filepath"
)

// s3Program is the S3 server of the compatibility tests. It keeps objects as files.
const s3Program = "github.com/versity/versitygw/cmd/versitygw@v1.8.0"

// startS3Server compiles and starts an S3 server with one bucket.
func startS3Server(parent string) (*broker, error) {
	if err := runWithoutCgo("env", "GOBIN="+parent, "go", "install", s3Program); err != nil {
		return nil, err
	}
	b, err := placeBroker("versitygw", parent)
	if err != nil {
		return nil, err
	}
	objects := filepath.Join(b.dir, "objects")
	metadata := filepath.Join(b.dir, "metadata")
	err = errors.Join(os.MkdirAll(filepath.Join(objects, "kafka"), 0o755), os.Mkdir(metadata, 0o755))
	if err != nil {
		return nil, err
	}
	b.args = []string{filepath.Join(parent, "versitygw"), "--port", b.addr(), "--access", "bench",
		"--secret", "bench-secret", "--quiet", "posix", "--sidecar", metadata, objects}
	if err := b.start(); err != nil {
		return nil, err
	}
	return b, poll(b, func(*wire) (bool, error) { return true, nil })
}

// s3Settings returns the settings of a broker that uses an S3 server.
func s3Settings(address string) []string {
	return []string{
		"rsm.config.storage.s3.bucket.name=kafka",
		"rsm.config.storage.s3.region=us-east-1",
		"rsm.config.storage.s3.endpoint.url=http://" + address,
		"rsm.config.storage.s3.path.style.access.enabled=true",
		"rsm.config.storage.aws.access.key.id=bench",
		"rsm.config.storage.aws.secret.access.key=bench-secret",
	}
}
