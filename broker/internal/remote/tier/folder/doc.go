// Package folder keeps the objects of tiered storage as files in a folder, instead of an S3 server.
// All brokers of a cluster must share the folder. Start reading at Open.
package folder
