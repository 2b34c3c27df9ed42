// Package v3 serves version 3 of the HTTP API of Confluent's REST proxy: the paths below /v3. It is
// a client of any Kafka cluster.
//
// Start with routes in routes.go. Each handler there is in the file that has the name of its
// resource. produce.go has the streams of records.
package v3
