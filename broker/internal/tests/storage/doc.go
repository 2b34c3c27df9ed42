// Package storage tests whole brokers with failing disks, corrupt files, retention, tiered storage
// and exports. Start reading at fault_test.go, or at matrix_test.go for the corruption matrix.
package storage
