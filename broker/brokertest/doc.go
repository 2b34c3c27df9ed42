// Package brokertest runs real Weir brokers inside Go tests and benchmarks. It is to package broker
// what net/http/httptest is to net/http:
//
//	func TestOrders(t *testing.T) {
//		b := brokertest.Start(t)
//		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
//		...
//	}
//
// Each broker listens on a free port of 127.0.0.1, keeps its data in a temporary directory, and is
// closed when the test ends, so tests may run in parallel. If the test fails, its output has the
// brokers' warnings, and a summary of their clients, topics, groups and findings. A test that shares a
// broker gets the summary if it calls [Reset] or [Control]. With WEIR_KEEP_FAILED=1, a failed test
// pauses until it is interrupted, and its brokers keep running. With WEIR_REPORT_DIR, it saves an HTML
// report in that directory.
//
// Configs are Kafka's, and [Set] changes them. The defaults make tests faster: brokers do not wait for the
// disk, a new group does not wait three seconds for more members, and in real time test.timing is quick.
// Set test.timing to kafka for Kafka's waits and retriable errors, or WEIR_TEST_TIMING=kafka for a whole run.
//
// [Control] writes and reads records, waits for groups, injects faults and stops brokers. On a
// [Network], brokers run in the virtual time of testing/synctest.
//
// Start reading at brokertest.go.
package brokertest
