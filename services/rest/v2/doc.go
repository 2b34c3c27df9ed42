// Package v2 serves version 2 of the REST proxy's API, with the routes, answers and errors of
// Confluent's.
//
// Start with newRoutes in routes.go. consumers.go has the requests to consumer instances, which
// package consumer runs. formats.go converts keys and values to the bytes of records and back.
package v2
