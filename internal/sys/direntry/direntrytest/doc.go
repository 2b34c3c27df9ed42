// Package direntrytest fails a test whose brokers have written an entry that package direntry does not know.
// It is only for Weir's own tests, because users may put their files into a data directory.
package direntrytest
