// Package commands runs Weir's versions of Kafka's command-line tools beside Kafka's own, with the
// same arguments on the same cluster, and compares what they print. It contains only tests.
//
// The scenarios are the files in cmd/weir/internal/tools/testdata, with the output of Kafka's tools. The
// package there explains their format in script_test.go, and plays them. This package starts the
// clusters.
//
//	WEIR_COMPAT_COMMANDS=configs go test .      run a scenario, on a cluster of Weir
//	WEIR_COMPAT_KAFKA=4.4.0 go test . -rewrite  record the output of Kafka's tools
package commands
