// Package direntry names and classifies the entries at the top of a data directory.
//
// Whatever writes such an entry takes its name from here, and KindOf must know it. Otherwise the entry
// counts as the user's, and stays behind when the node sets its cluster's data aside. The tests' brokers
// are checked for that by package direntrytest.
package direntry
