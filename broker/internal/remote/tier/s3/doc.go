// Package s3 is the bucket of tiered storage in S3, or in any store that speaks its protocol. It
// reads the settings of Aiven's plug-in for Kafka, so that a server.properties that uses the
// plug-in works. Start reading at Open in s3.go.
package s3
