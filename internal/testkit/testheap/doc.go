// Package testheap measures memory in tests, independently of GOMAXPROCS and of the garbage
// collector's timing. The counters are those of the process, so such a test must not be parallel.
package testheap
