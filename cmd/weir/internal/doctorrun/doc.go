// Package doctorrun does the work of weir doctor. It runs package doctor for each bootstrap server, and adds what the
// cluster reports about itself. It is separate from that package, which the everyday commands use too.
//
// Start reading at run.go. findings.go and damage.go ask the cluster, and json.go has the output of --json.
package doctorrun
