// Package container implements the behaviour that is special to Weir's container image. It accepts
// the environment variables of the images that Weir can replace, chooses addresses and the data
// directory, and prints the lines that container libraries wait for. Start reading at table.go, and
// then at Sources.
package container
