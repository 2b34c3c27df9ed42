// Package faults runs clients against a cluster of three processes while these are killed, stopped
// and disconnected, and while their disks hang, fill up and corrupt data. Then it checks all records
// and the replicas' files. make compat runs that test for ten minutes. The constants at the top of
// faults_test.go name the environment variables that shorten it or select faults. Another test
// upgrades a cluster from each released commit under the same load, and a third lets a cluster grow,
// lose a broker and shrink under it. The clients and their checks are in weir/internal/testkit/workload.
package faults
