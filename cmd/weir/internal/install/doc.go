// Package install does the work of weir install-commands: it makes this program available under the names of
// Kafka's commands.
//
// Start reading at install.go, which creates links. batch.go writes scripts for Windows instead, and home.go the
// sample files of Kafka's config directory.
package install
