// Package faults runs clients against a cluster of three processes while these are killed, stopped
// and disconnected, and while their disks hang, fill up and corrupt data. Then it checks all records
// and the replicas' files. make compat runs that test for ten minutes. The constants at the top of
// faults_test.go name the environment variables that shorten it or select faults. Other tests
// upgrade a cluster under the same load, one node at a time or all together, or let it grow,
// lose a broker and shrink. The clients and their checks are in weir/internal/testkit/workload.
package faults
