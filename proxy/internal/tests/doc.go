// Package tests sends every API key through each protective filter to a real broker, and checks that
// nothing protected is changed or read. It also checks the table of package apis against the broker.
//
// Start reading at protection_test.go. requests_test.go has the requests.
package tests
